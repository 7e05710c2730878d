// SPDX-License-Identifier: Apache-2.0
// Sends files with openapi-fetch, and returns what the fleet made of each. connect.ts comes from docs/reference/api.md.
import { connect } from "./connect.js";
import { type Answer, type Given, PREFERS_BYTES, PRINT_FILE, PRINT_PACKAGE, dataOf, idOf } from "./shared.js";

const query = <T>(values: T) => ({ params: { query: values } });

export async function run({ url, key, blobName, files }: Given) {
    const { GET, POST, PUT } = connect(url, key);

    async function result(job: Answer<{ id: string }>) {
        const params = { path: { id: await idOf(job) }, query: { wait: 30 } };
        while (!(await dataOf(GET("/jobs/{id}", { params }))).finished);
        return dataOf(GET("/jobs/{id}/result", { params, headers: PREFERS_BYTES, parseAs: "blob" }));
    }

    const stored = async (blob: Answer<{ id: string }>) =>
        dataOf(GET("/blobs/{id}", { params: { path: { id: await idOf(blob) } }, parseAs: "blob" }));

    const body = files.data;
    const program = await idOf(PUT("/programs", { body, ...query({ name: "sent" }) }));
    const data = await idOf(PUT("/data", { body, ...query({ name: "sent" }) }));
    const packages = await idOf(PUT("/packages", { body: files.packages }));
    const numbers = { body: files.numbers, headers: { "Content-Type": "application/octet-stream" } };
    const operands = { body: { A: files.npy, B: files.npy } };
    return {
        "PUT /enqueue": await result(PUT("/enqueue", { body, ...query({ iterations: 1 }) })),
        "POST /jobs/hash": await result(POST("/jobs/hash", { body, ...query({ iterations: 1 }) })),
        "POST /jobs/image": await result(POST("/jobs/image", { body: files.png, ...query({ ops: "convert:png" }) })),
        "POST /jobs/command": await result(POST("/jobs/command", { body, ...query({ command: "cat" }) })),
        "POST /jobs/run": await result(POST("/jobs/run", { body: { a: body }, ...query({ arg: ["cat", "{in}/a"] }) })),
        "POST /jobs/matrix": await result(POST("/jobs/matrix", { ...numbers, ...query({ m: 1, k: 1, n: 1 }) })),
        "POST /matrix_multiplication": await result(POST("/matrix_multiplication", operands)),
        "PUT /blobs": await stored(PUT("/blobs", { body })),
        "PUT /blobs/{id}": await stored(PUT("/blobs/{id}", { body, params: { path: { id: blobName } } })),
        "PUT /programs": await result(POST("/jobs/run", query({ arg: PRINT_FILE, program }))),
        "PUT /data": await result(POST("/jobs/run", query({ arg: PRINT_FILE, data: [data] }))),
        "PUT /packages": await result(POST("/jobs/run", query({ arg: PRINT_PACKAGE, packages }))),
    };
}
