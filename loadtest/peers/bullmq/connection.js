// SPDX-License-Identifier: Apache-2.0
/** The address of Redis, which the benchmark passes in FLEET_REDIS_URL. */
import process from "node:process";

const url = new URL(process.env.FLEET_REDIS_URL);

export const connection =
    url.protocol === "unix:" ? { path: url.pathname } : { host: url.hostname, port: Number(url.port), password: url.password };
export const QUEUE = "jobs";
