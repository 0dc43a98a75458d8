// Prints what callers can use of the TypeScript SDK and the React package in the current directory: exports, their
// members, each number of arguments that a function accepts, and the members of arguments and results.
// Types generated from the OpenAPI document are left to scripts/check/api-diff.

import { createRequire } from "node:module";

const ts = createRequire(import.meta.url)("typescript");

const ENTRY_POINTS = {
  "belfry-client": "clients/typescript/src/index.ts",
  "belfry-react": "clients/react/src/index.ts",
  "belfry-react/core": "clients/react/src/core/index.ts",
};
const MAX_DEPTH = 2;

const sources = ts.sys.readDirectory("clients", [".ts", ".tsx"], [], ["*/src"]);
// `noResolve` makes the result independent of which dependencies are installed.
const program = ts.createProgram(sources, {
  module: ts.ModuleKind.NodeNext,
  jsx: ts.JsxEmit.ReactJSX,
  lib: ["lib.es2022.d.ts"],
  noResolve: true,
  // The released lists were recorded without strict null checks.
  strict: false,
  types: [],
});
const checker = program.getTypeChecker();

function isOwnPublicMember(declaration) {
  const isHidden = ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier;
  return !isHidden && !declaration.getSourceFile().isDeclarationFile;
}

function* describeSignature(path, signature, depth) {
  for (let count = signature.minArgumentCount; count <= signature.parameters.length; count++) {
    yield `${path}(${count} arguments)`;
  }
  for (const [index, parameter] of signature.parameters.entries()) {
    yield* describe(`${path}(argument ${index + 1})`, checker.getTypeOfSymbol(parameter), depth);
  }
}

function* describe(path, type, depth) {
  if (type.isUnion()) {
    for (const alternative of type.types) yield* describe(path, alternative, depth);
    return;
  }
  if (type.isStringLiteral() && depth === 0) yield `${path} = "${type.value}"`;
  if (depth >= MAX_DEPTH) return;
  for (const signature of type.getConstructSignatures()) yield* describeSignature(`${path}.new`, signature, depth);
  for (const signature of type.getCallSignatures()) {
    yield* describeSignature(path, signature, depth);
    yield* describe(`${path}()`, checker.getAwaitedType(signature.getReturnType()), depth);
  }
  for (const member of type.getProperties()) {
    if (/^(#|__@)/.test(member.name) || !member.declarations?.some(isOwnPublicMember)) continue;
    yield `${path}.${member.name}`;
    yield* describe(`${path}.${member.name}`, checker.getTypeOfSymbol(member), depth + 1);
  }
}

const lines = [];
for (const [name, file] of Object.entries(ENTRY_POINTS)) {
  for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)))) {
    const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    const path = `${name} ${exported.name}`;
    lines.push(path);
    if (symbol.flags & ts.SymbolFlags.Value) lines.push(...describe(path, checker.getTypeOfSymbol(symbol), 0));
    if (symbol.flags & ts.SymbolFlags.Type) lines.push(...describe(path, checker.getDeclaredTypeOfSymbol(symbol), 0));
  }
}
console.log(lines.join("\n"));
