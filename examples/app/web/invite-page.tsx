// Invites someone who has no account, and shows what they receive.

import { useActionState } from "react";

import { Mailbox } from "./mail-page.tsx";
import { request } from "./session.ts";

export function InvitePage({ workspace }: { workspace: string }) {
  async function invite(_previous: unknown, form: FormData): Promise<{ status?: string; email?: string }> {
    const email = String(form.get("email"));
    try {
      const response = await request("POST", `/workspaces/${workspace}/invitations`, email);
      return { status: await response.text(), email };
    } catch (error) {
      return { status: (error as Error).message };
    }
  }
  const [{ status, email }, submit] = useActionState(invite, {});

  return (
    <>
      <h1>Invite</h1>
      <p className="muted">The invitation appears below. Nothing leaves this computer.</p>
      <form className="row" action={submit}>
        <input name="email" type="email" aria-label="Email address" placeholder="gus@example.com" required />
        <button className="primary">Send invitation</button>
      </form>
      <p role="status">{status}</p>
      {email && <Mailbox address={email} />}
    </>
  );
}
