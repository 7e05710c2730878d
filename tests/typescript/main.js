// SPDX-License-Identifier: Apache-2.0
// node main.js PROGRAM GIVEN: runs a compiled program, and prints what each operation gave back. Bytes are in hex.
const { run } = await import(`./${process.argv[2]}.js`);
const given = JSON.parse(process.argv[3]);
for (const [name, hex] of Object.entries(given.files)) given.files[name] = new File([Buffer.from(hex, "hex")], name);

const results = await run(given);
for (const [call, blob] of Object.entries(results)) results[call] = Buffer.from(await blob.arrayBuffer()).toString("hex");
console.log(JSON.stringify(results));
