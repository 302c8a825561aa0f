import type { GroupsState } from '../../../src/coordination/groups/state.ts'

/** The tokens of all parked JoinGroup and SyncGroup requests. */
export function parkedTokens(state: GroupsState): number[] {
  const tokens: number[] = []
  for (const group of state.groups.values()) {
    for (const { joining, syncing } of group.members.values()) {
      if (joining !== null) tokens.push(joining.token)
      if (syncing !== null) tokens.push(syncing.token)
    }
  }
  return tokens
}
