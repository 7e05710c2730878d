/* SPDX-License-Identifier: Apache-2.0 */
/* roles.js - what the signed-in key's role allows, so that the page offers nothing that the gateway would refuse. */

/* A key without a role, or a gateway without keys, allows everything. */
let role = "admin";
export const setRole = (name) => {
    role = name ?? "admin";
};

/** Other senders' jobs, the workers, and dead messages. */
export const maySeeAll = () => role !== "submit";
export const mayChange = () => role !== "read";
export const mayOperate = () => role === "admin";
