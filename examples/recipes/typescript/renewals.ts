import type { Belfry } from "belfry-client";

export interface Subscription {
  id: string;
  version: number;
  customerId: string;
  plan: string;
  renewsOn: string | null; // A date, or null once it is cancelled.
}

export async function subscriptionChanged(belfry: Belfry, subscription: Subscription): Promise<void> {
  const cancelKey = `subscription-${subscription.id}`;
  if (subscription.renewsOn === null) {
    await belfry.cancelWorkflow("renewal", cancelKey, { sequence: subscription.version });
    return;
  }
  await belfry.trigger("renewal", `${cancelKey}/${subscription.version}`, {
    to: { recipients: [subscription.customerId] },
    cancel_key: cancelKey,
    replace: true,
    sequence: subscription.version,
    data: { plan: subscription.plan, renews_on: subscription.renewsOn },
  });
}
