// SPDX-License-Identifier: Apache-2.0
// What the programs of both generators have in common.
export interface Given {
    url: string;
    key: string;
    blobName: string;
    files: Record<"data" | "png" | "npy" | "numbers" | "packages", File>;
}

export type Answer<T> = Promise<{ data?: T; error?: unknown }>;

export async function dataOf<T>(answer: Answer<T>): Promise<T> {
    const { data, error } = await answer;
    if (data === undefined) throw new Error(JSON.stringify(error));
    return data;
}

export const idOf = async (answer: Answer<{ id: string }>) => (await dataOf(answer)).id;

export const PREFERS_BYTES = { Accept: "application/octet-stream, */*;q=0.1" };
export const PRINT_FILE = ["cat", "sent"];
export const PRINT_PACKAGE = ["python3", "-c", "import os, sys; os.write(1, open(sys.prefix + '/lib/sent', 'rb').read())"];
