import type { Belfry } from "belfry-client";

export interface Subscription {
  id: string;
  version: number;
  changeId: string;
  status: "active" | "cancelled";
  customerId: string;
  plan: string;
  renewsOn: string; // A date, such as "2027-03-30".
}

export async function subscriptionChanged(belfry: Belfry, subscription: Subscription): Promise<void> {
  const cancelKey = `subscription-${subscription.id}`;
  await belfry.trigger("renewal", `${cancelKey}/${subscription.changeId}`, {
    to: { recipients: [subscription.customerId] },
    reference: cancelKey,
    cancel_key: cancelKey,
    replace: true,
    sequence: subscription.version,
    data: { status: subscription.status, plan: subscription.plan, renews_on: subscription.renewsOn },
  });
}
