export function Time({ at }: { at: string }) {
  return <time dateTime={at}>{new Date(at).toLocaleTimeString([], { timeStyle: "short" })}</time>;
}
