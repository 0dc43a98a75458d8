// The format of links: `#tenant/environment/screen/parameter…?query`.

export interface Location {
  /** `tenant/environment`. Absent if the link does not name one. */
  owner?: string;
  /** The screen's name and its parameters. */
  path: string[];
  query: Record<string, string>;
}

/** Parameters go into request paths, so one that could lead to another path is dropped. */
const SAFE_SEGMENT = /^\w[\w.-]*$/;

export function parseHash(hash: string): Location {
  const [, segments = "", query] = /^#?([^?]*)\??(.*)$/s.exec(hash) ?? [];
  const [tenant, environment, ...path] = segments.split("/");
  return {
    owner: path.length ? `${tenant}/${environment}` : undefined,
    path: path.filter((segment) => SAFE_SEGMENT.test(segment)),
    query: Object.fromEntries(new URLSearchParams(query)),
  };
}

/** Empty query values are left out. */
export function formatHash(
  owner: string,
  path: (string | number)[],
  query: Record<string, string | undefined> = {},
): string {
  const entries = Object.entries(query).filter((entry): entry is [string, string] => !!entry[1]);
  return `#${owner}/${path.map(encodeURIComponent).join("/")}${entries.length ? `?${new URLSearchParams(entries)}` : ""}`;
}
