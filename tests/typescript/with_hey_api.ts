// SPDX-License-Identifier: Apache-2.0
// Sends files with a client from @hey-api/openapi-ts, and returns what the fleet made of each.
import { client } from "./hey/client.gen.js";
import * as api from "./hey/index.js";
import { type Answer, type Given, PREFERS_BYTES, PRINT_FILE, PRINT_PACKAGE, dataOf, idOf } from "./shared.js";

async function result(job: Answer<{ id: string }>) {
    const path = { id: await idOf(job) };
    while (!(await dataOf(api.getJobsId({ path, query: { wait: 30 } }))).finished);
    return dataOf(api.getJobsIdResult({ path, parseAs: "blob" }));
}

const stored = async (blob: Answer<{ id: string }>) => dataOf(api.getBlobsId({ path: { id: await idOf(blob) } }));

export async function run({ url, key, blobName, files }: Given) {
    client.setConfig({ baseUrl: url, headers: { Authorization: `Bearer ${key}`, ...PREFERS_BYTES } });
    const body = files.data;
    const program = await idOf(api.putPrograms({ body, query: { name: "sent" } }));
    const data = await idOf(api.putData({ body, query: { name: "sent" } }));
    const packages = await idOf(api.putPackages({ body: files.packages }));
    const A = { blob: await idOf(api.putBlobs({ body: files.npy })) };
    return {
        "PUT /enqueue": await result(api.putEnqueue({ body, query: { iterations: 1 } })),
        "POST /jobs/hash": await result(api.postJobsHash({ body, query: { iterations: 1 } })),
        "POST /jobs/image": await result(api.postJobsImage({ body: files.png, query: { ops: "convert:png" } })),
        "POST /jobs/command": await result(api.postJobsCommand({ body, query: { command: "cat" } })),
        "POST /jobs/run": await result(api.postJobsRun({ body, query: { arg: ["cat"] } })),
        "POST /jobs/matrix": await result(api.postJobsMatrix({ body: { A, B: A } })),
        "POST /matrix_multiplication": await result(api.postMatrixMultiplication({ body: { A, B: A } })),
        "PUT /blobs": await stored(api.putBlobs({ body })),
        "PUT /blobs/{id}": await stored(api.putBlobsId({ body, path: { id: blobName } })),
        "PUT /programs": await result(api.postJobsRun({ query: { arg: PRINT_FILE, program } })),
        "PUT /data": await result(api.postJobsRun({ query: { arg: PRINT_FILE, data: [data] } })),
        "PUT /packages": await result(api.postJobsRun({ query: { arg: PRINT_PACKAGE, packages } })),
    };
}
