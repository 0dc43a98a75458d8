// The `Belfry-Warning` header of a request that succeeded, but probably does not do what the user wants.

/** One member of the header's list (RFC 8941). Its message may contain commas and escaped quotes. */
const WARNING = /\w+; *message="((?:[^"\\]|\\.)*)"/g;

export function warningMessages(headers: Headers): string[] {
  const members = (headers.get("belfry-warning") ?? "").matchAll(WARNING);
  return Array.from(members, ([, message = ""]) => message.replace(/\\(.)/g, "$1"));
}
