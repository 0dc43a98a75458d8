// Checked by the compiler only: free-form objects accept values that are typed by an interface.

import type { BatchItem, Intent, NewCode, NewTopicNotification, NewTrigger } from "belfry-client";

interface Order {
  id: number;
}
const order: Order = { id: 42 };

order satisfies Intent["data"];
order satisfies Intent["metadata"];
order satisfies BatchItem["data"];
order satisfies NewCode["data"];
order satisfies NewTopicNotification["data"];
order satisfies NewTrigger["data"];
// @ts-expect-error A number is not an object.
order.id satisfies Intent["data"];
