/** Says who has paused a group, in the words that `status`, `explain` and the console share. */
import type { GroupPause } from '../groups/group-lag.ts'

function timeText(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/\.\d+/, '')
}

/** It continues a sentence that starts with the group's name. */
export function pauseText({ topic, principal, clientHost, sinceMs, untilMs }: GroupPause): string {
  const scope = topic === null ? '' : ` in ${topic}`
  const end = untilMs === null ? '' : `, until ${timeText(untilMs)}`
  return `was paused${scope} by ${principal} at ${clientHost} on ${timeText(sinceMs)}${end}`
}
