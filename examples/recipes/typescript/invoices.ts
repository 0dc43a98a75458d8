import type { Belfry } from "belfry-client";

export interface Invoice {
  id: string;
  version: number;
  status: "failed" | "paid" | "void";
  customerId: string;
  cents: number;
  currency: string;
  payBy: string; // A date, such as "2027-03-30".
}

export async function invoiceChanged(belfry: Belfry, invoice: Invoice): Promise<void> {
  const cancelKey = `invoice-${invoice.id}`;
  const url = `https://app.example/invoices/${invoice.id}`;
  const data = { invoice: invoice.id, cents: invoice.cents, currency: invoice.currency, url };
  if (invoice.status === "failed") {
    await belfry.trigger("dunning", `${cancelKey}/${invoice.version}`, {
      to: { recipients: [invoice.customerId] },
      cancel_key: cancelKey,
      replace: true,
      sequence: invoice.version,
      data: { ...data, pay_by: invoice.payBy },
    });
    return;
  }
  await belfry.cancelWorkflow("dunning", cancelKey, { sequence: invoice.version });
  if (invoice.status === "paid") {
    const to = { recipient: invoice.customerId };
    await belfry.send(`${cancelKey}/receipt`, { class: "receipt", to, template: "invoice_receipt", data });
  }
}
