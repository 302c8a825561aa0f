/** Every remedy of doctor, health and explain has a case, or a reason why it has none. */
import { composeCases } from './cases/compose.ts'
import { doctorClusterCases } from './cases/doctor-cluster.ts'
import { doctorConfigCases } from './cases/doctor-configs.ts'
import { groupCases } from './cases/groups.ts'
import { replicationCases } from './cases/replication.ts'
import { retentionCases } from './cases/retention.ts'
import type { Case } from './follow.ts'
import type { Kind } from './stage.ts'

export const CASES: Record<string, Case> = {
  ...doctorConfigCases,
  ...doctorClusterCases,
  ...replicationCases,
  ...retentionCases,
  ...groupCases,
  ...composeCases,
}

/** By a text that only that entry of the inventory has. */
export const NOT_STAGED: Record<string, string> = {
  'Point the load balancer at': 'The stages have no load balancer.',
  'Check the load balancer': 'The stages have no load balancer.',
  'different versions': 'It needs nodes of two releases.',
  '<topics-hidden>': 'The remedy is another login, and a stage has one.',
  '<poll-timeout>': 'Only a Java consumer reports it. The remedy is that of rebalance-timeout.',
  'restore is not complete': 'It points to the progress of a restore, which ends by itself.',
  '<metadata-stalled>': 'It needs a separate disk for the metadata log that stalls alone.',
  '<replica-removed>': 'It is past history, and the remedy only says where to look.',
  '<follower-lost-records>': 'The follower repairs itself, and the remedy only says where to look.',
  'shows which replica to replace': 'The remedy only says where to look.',
  '<transaction-ending>': 'It ends by itself, before a command could see it.',
}

export function casesOn(kind: Kind): [string, Case][] {
  return Object.entries(CASES).filter(([, { on }]) => on?.includes(kind) ?? true)
}
