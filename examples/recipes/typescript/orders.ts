import type { Belfry } from "belfry-client";

export interface Order {
  id: string;
  version: number;
  changeId: string;
  status: "placed" | "shipped" | "delivered" | "cancelled";
  customerId: string;
  isNew: boolean; // True only for the change that created the order.
}

export async function orderChanged(belfry: Belfry, order: Order): Promise<void> {
  const reference = `order-${order.id}`;
  const to = { recipient: order.customerId };
  const data = { order: order.id, status: order.status, url: `https://app.example/orders/${order.id}` };
  if (order.isNew) {
    await belfry.send(`${reference}/placed`, { class: "receipt", to, reference, template: "order_confirmation", data });
    return;
  }
  await belfry.send(`${reference}/${order.changeId}`, {
    category: "orders",
    to,
    reference,
    template: "order_status",
    data,
    collapse: reference,
    version: order.version,
  });
}
