/* SPDX-License-Identifier: Apache-2.0 */
/* roles.js - what the key may do that has opened this page, so that nothing is offered which the gateway refuses. */

/* One without a role may do all, and so may who needs no key. */
let role = "admin";
export const setRole = (name) => {
    role = name ?? "admin";
};

/** The jobs of all, the workers, and what became no job. */
export const maySeeAll = () => role !== "submit";
export const mayChange = () => role !== "read";
export const mayOperate = () => role === "admin";
