// The counters and system events of a period, with names in place of ids.
import { readCounterHistory, type CounterHistory } from "../api/history";
import { findNames } from "../api/notifications";

const ID = /\b(?:brc_[\da-f]+|key_[\da-f]+|user:\S+~[\da-f]+)\b/g;

export async function readNamedHistory(minutes: number): Promise<CounterHistory> {
  const history = await readCounterHistory(minutes);
  const ids = history.marks.flatMap(({ why }) => why.match(ID) ?? []);
  const names = await findNames(ids).catch(() => undefined);
  const marks = history.marks.map((mark) => ({ ...mark, why: mark.why.replace(ID, (id) => names?.get(id) ?? id) }));
  return { ...history, marks };
}
