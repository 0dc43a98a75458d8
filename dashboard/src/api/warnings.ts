// The `Belfry-Warning` header of a request that succeeded, but probably does not do what the user wants.

/** One member of the header's list (RFC 8941). Its message may contain commas and escaped quotes. */
const WARNING = /(\w+); *message="((?:[^"\\]|\\.)*)"/g;

export function warningsOf(headers: Headers): { code: string; message: string }[] {
  const members = (headers.get("belfry-warning") ?? "").matchAll(WARNING);
  return Array.from(members, ([, code = "", message = ""]) => ({ code, message: message.replace(/\\(.)/g, "$1") }));
}
