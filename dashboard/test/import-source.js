import { fileURLToPath } from "node:url";
import { runnerImport } from "vite";

/** Imports a TypeScript module of src/, which Node.js 20 cannot do by itself. */
export async function importSource(path) {
  const { module } = await runnerImport(fileURLToPath(new URL(`../src/${path}`, import.meta.url)));
  return module;
}
