import { fileURLToPath } from "node:url";
import { runnerImport } from "vite";

/** Imports a TypeScript module of src/, whose imports have no file extension, so that Node.js cannot resolve them. */
export async function importSource(path) {
  const { module } = await runnerImport(fileURLToPath(new URL(`../src/${path}`, import.meta.url)));
  return module;
}
