// The rule that selected a broadcast's recipients, in words.
import type { AudienceRule } from "../api/broadcasts";
import { describeCondition } from "../workflows/definition/conditions";

export function describeRule(rule: AudienceRule): string {
  const conditions = [
    ...(rule.topic ? [`they subscribe to the topic “${rule.topic}”`] : []),
    ...Object.entries(rule.attributes ?? {}).map(([name, value]) => `the recipient’s ${name} is “${value}”`),
    ...(rule.if ? [describeCondition(rule.if)] : []),
  ];
  return conditions.length ? `Selected if ${conditions.join(", and ")}.` : "All recipients were selected.";
}
