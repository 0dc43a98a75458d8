// The words for suppressions.
import { capitalize, humanize } from "../ui/format";

export const suppressionLabel = (kind: string): string =>
  kind === "stop" ? "Replied STOP" : capitalize(humanize(kind));
