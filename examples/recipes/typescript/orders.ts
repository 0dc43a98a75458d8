import type { Belfry } from "belfry-client";

export interface Order {
  id: string;
  version: number;
  status: "placed" | "shipped" | "delivered" | "cancelled";
  customerId: string;
}

export async function orderChanged(belfry: Belfry, order: Order): Promise<void> {
  const to = { recipient: order.customerId };
  const data = { order: order.id, status: order.status, url: `https://app.example/orders/${order.id}` };
  if (order.status === "placed") {
    await belfry.send(`order-${order.id}/placed`, { class: "receipt", to, template: "order_confirmation", data });
    return;
  }
  await belfry.send(`order-${order.id}/${order.version}`, {
    class: "transactional",
    to,
    template: "order_status",
    data,
    collapse: `order-${order.id}`,
    version: order.version,
  });
}
