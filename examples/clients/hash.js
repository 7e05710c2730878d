#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
// hash.js FILE - hashes a file on a fleet: submits the job, waits for it and prints the result.
"use strict";

const { readFileSync } = require("fs");

const url = process.env.MILLRACE_URL || "http://127.0.0.1:8080";
const headers = { Authorization: `Bearer ${process.env.MILLRACE_API_KEY || ""}` };

async function call(method, path, body) {
    const response = await fetch(url + path, { method, headers, body });
    if (!response.ok) throw new Error(await response.text()); // {"code":...,"detail":...}
    return response.json();
}

async function main() {
    let job = await call("PUT", "/enqueue?iterations=1000", readFileSync(process.argv[2]));
    while (job.state !== "completed") {
        job = await call("GET", `${job.links.self}?wait=50`); // answered when the job ends, or after 50 seconds
        if (job.state === "failed" || job.state === "cancelled") throw new Error(JSON.stringify(job));
    }
    console.log((await call("GET", job.links.result)).value);
}

main().catch((error) => {
    console.error(error.message);
    process.exitCode = 1;
});
