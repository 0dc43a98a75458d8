// The demo user of this tab, and requests to the app's API in their name.

import useSWR from "swr";

import { USERS } from "../model.ts";

/** Each tab has its own user, so that you can comment in one and watch the bell in another. */
export const user = USERS.find(({ id }) => id === sessionStorage.getItem("user")) ?? USERS[0];

export function switchUser(id: string) {
  sessionStorage.setItem("user", id);
  location.reload();
}

export async function request(method: string, path: string, body?: string): Promise<Response> {
  const response = await fetch(`/api${path}`, { method, body, headers: { "x-demo-user": user.id } });
  if (!response.ok) throw new Error(await response.text());
  return response;
}

export const get = async <T>(path: string): Promise<T> => (await request("GET", path)).json();

/** Loads `path`, and again every second. */
export const usePolled = <T>(path: string) =>
  useSWR<T, Error>(path, get, { refreshInterval: 1000, dedupingInterval: 0 });
