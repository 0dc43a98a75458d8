// The menu of a broadcast, in the list and on its page.
import Ban from "@lucide/svelte/icons/ban";
import CalendarClock from "@lucide/svelte/icons/calendar-clock";
import Copy from "@lucide/svelte/icons/copy";
import Pause from "@lucide/svelte/icons/pause";
import Play from "@lucide/svelte/icons/play";
import type { Broadcast } from "../api/broadcasts";
import type { MenuItem } from "../ui/types";
import {
  abortBroadcast,
  cancelBroadcast,
  discardDraft,
  moveBroadcast,
  pauseBroadcast,
  resumeBroadcast,
  resumeLabel,
} from "./actions";
import { duplicateBroadcast } from "./duplicate";
import { canBeMoved, isDraft, isUnderWay } from "./labels";

type Entry = Omit<MenuItem, "onselect"> & { run: (broadcast: Broadcast) => unknown };

export function actionsOf(broadcast: Broadcast): MenuItem[] {
  const entries: (Entry | false)[] = [
    canBeMoved(broadcast) && { label: "Reschedule", icon: CalendarClock, button: "secondary", run: moveBroadcast },
    broadcast.state === "running" && { label: "Pause", icon: Pause, button: "secondary", run: pauseBroadcast },
    broadcast.state === "paused" && {
      label: resumeLabel(broadcast),
      icon: Play,
      button: "primary",
      run: resumeBroadcast,
    },
    {
      label: "Duplicate",
      icon: Copy,
      button: isUnderWay(broadcast) ? undefined : "secondary",
      run: duplicateBroadcast,
    },
    canBeMoved(broadcast) && { label: "Cancel broadcast", icon: Ban, danger: true, run: cancelBroadcast },
    isUnderWay(broadcast) &&
      !canBeMoved(broadcast) && { label: "Cancel the rest", icon: Ban, danger: true, run: abortBroadcast },
    isDraft(broadcast) && { label: "Discard draft", icon: Ban, danger: true, run: discardDraft },
  ];
  return entries
    .filter((entry) => entry !== false)
    .map(({ run, ...item }) => ({ ...item, permission: "broadcast", onselect: () => void run(broadcast) }));
}
