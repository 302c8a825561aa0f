/** Formats a group's pauses and the users that set them, for `status`, `explain` and the console. */

export interface GroupPause {
  /** Null for all topics. */
  readonly topic: string | null
  readonly principal: string
  readonly clientHost: string
  readonly sinceMs: number
  readonly untilMs: number | null
}

function timeText(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/\.\d+/, '')
}

/** It continues a sentence that starts with the group's name. */
export function pauseText({ topic, principal, clientHost, sinceMs, untilMs }: GroupPause): string {
  const scope = topic === null ? '' : ` in ${topic}`
  const end = untilMs === null ? '' : `, until ${timeText(untilMs)}`
  return `was paused${scope} by ${principal} at ${clientHost} on ${timeText(sinceMs)}${end}`
}
