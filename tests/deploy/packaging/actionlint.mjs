// SPDX-License-Identifier: Apache-2.0
// node actionlint.mjs WORKFLOW..: prints actionlint's findings as a JSON array. ES modules ignore NODE_PATH, so the
// test runs a copy of this file beside node_modules.
import { readFileSync } from "node:fs";
import { createLinter } from "actionlint";

const lint = await createLinter();
console.log(JSON.stringify(process.argv.slice(2).flatMap((path) => lint(readFileSync(path, "utf8"), path))));
