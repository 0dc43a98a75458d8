// Starts Scalar's API reference on this server's OpenAPI document. After a change, run scripts/generate/api-reference.

interface Operation {
  "x-order"?: number;
  parameters?: { name: string; required?: boolean; example?: string }[];
}

interface ApiDocument {
  paths: Record<string, Record<string, Operation>>;
  components: { schemas: Record<string, unknown> };
}

interface Route {
  path: string;
  method: string;
}

declare const Scalar: { createApiReference(selector: string, configuration: object): unknown };

/** Turns off everything that would contact another host or keep the API key. */
const PRIVATE = {
  agent: { disabled: true },
  hideClientButton: true,
  mcp: { disabled: true },
  persistAuth: false,
  proxyUrl: "",
  showDeveloperTools: "never",
  telemetry: false,
  withDefaultFonts: false,
};

async function loadDocument(): Promise<ApiDocument> {
  const response = await fetch("openapi.json");
  if (!response.ok) throw new Error(`the server responded with status ${response.status}`);
  return response.json();
}

/** Gives each operation that needs a key one until the page is reloaded, so that sending twice shows a duplicate. */
function fillIdempotencyKeys(api: ApiDocument): void {
  const operations = Object.values(api.paths).flatMap((methods) => Object.values(methods));
  for (const parameter of operations.flatMap((operation) => operation.parameters ?? [])) {
    if (parameter.name !== "Idempotency-Key" || !parameter.required) continue;
    // crypto.randomUUID is not available over plain HTTP.
    parameter.example = `try-${crypto.getRandomValues(new BigUint64Array(1))[0]?.toString(36)}`;
  }
}

/** Returns the anchor of a schema for a link such as `#NewNotification`. */
function schemaAnchor(api: ApiDocument, hash: string): string | undefined {
  const name = hash.slice(1);
  return Object.hasOwn(api.components.schemas, name) ? `#models/${name}` : undefined;
}

function render(api: ApiDocument): void {
  const position = ({ path, method }: Route) => api.paths[path]?.[method]?.["x-order"] ?? Number.MAX_SAFE_INTEGER;
  fillIdempotencyKeys(api);
  Scalar.createApiReference("#reference", {
    ...PRIVATE,
    content: api,
    servers: [{ url: new URL(".", location.href).href.replace(/\/$/, "") }],
    authentication: { preferredSecurityScheme: "key" },
    operationsSorter: (a: Route, b: Route) => position(a) - position(b),
    redirect: (hash: string) => schemaAnchor(api, hash),
    featuredClients: ["shell/curl", "node/fetch", "python/requests", "go/native", "rust/reqwest"],
    // The introduction links to the document as it is served.
    documentDownloadType: "none",
  });
}

const statusLine = document.querySelector("#status");
try {
  render(await loadDocument());
  statusLine?.remove();
} catch (error) {
  statusLine?.replaceChildren(`The API reference could not be loaded: ${(error as Error).message}.`);
}

export {};
