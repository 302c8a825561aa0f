/**
 * Sluice's own APIs, with keys from 1000. ApiVersions lists them only to Sluice's client, because some clients guess
 * the broker's version from the list. Keys 1009 and 1026 are retired, and must not be reused.
 */

import { PRIVATE_TAGS } from '../private-tags.ts'
import type { UnknownTaggedField } from '../schema/field.ts'
import type { Api } from '../schema/message.ts'
import { backup, backupStep, updateBackup } from './backup.ts'
import { balance } from './balance.ts'
import { manageBucket, updateBucket } from './bucket.ts'
import { checkNode } from './check-node.ts'
import { completeReassignment } from './complete-reassignment.ts'
import { describeHealth } from './describe-health.ts'
import { describeLogins } from './describe-logins.ts'
import { explain } from './explain.ts'
import { forwardRequest } from './forward-request.ts'
import { absentMembers } from './groups/absent-members.ts'
import { findReaders, reportPositions } from './groups/commitless-reads.ts'
import { isolateRecord, moveGroup, pauseGroup } from './groups/group-holds.ts'
import { describeLag, readBacklog } from './groups/group-lag.ts'
import { startTicket } from './groups/start-ticket.ts'
import { readReplica } from './read-replica.ts'
import { replicaPush } from './replica-push.ts'
import { reportLoad, reportWork } from './report-load.ts'
import { reserveRestart } from './reserve-restart.ts'
import { updateTiers } from './tier.ts'
import { usage } from './usage.ts'
import { digestReplica, discardCorrupt, verifyReplica } from './verification.ts'

export const extensionApis = [
  reportLoad,
  balance,
  describeHealth,
  explain,
  usage,
  backup,
  backupStep,
  updateBackup,
  updateTiers,
  readReplica,
  verifyReplica,
  digestReplica,
  discardCorrupt,
  updateBucket,
  manageBucket,
  checkNode,
  replicaPush,
  completeReassignment,
  absentMembers,
  reserveRestart,
  forwardRequest,
  startTicket,
  describeLogins,
  describeLag,
  readBacklog,
  findReaders,
  reportPositions,
  reportWork,
  moveGroup,
  pauseGroup,
  isolateRecord,
] as unknown as readonly Api[]

export const SLUICE_SOFTWARE_NAME = 'sluice'

/** In a client id, precedes the HOST:PORT that the client wants as its shared address. */
export const ADDRESS_SUFFIX = ';sluice.address='

/** Anywhere in a client id: the client wants the true leaders instead of a gateway. */
export const DIRECT_MARKER = ';sluice.direct'

/** The only broker at a shared address. Clients keep state by broker id, so it is the same whichever nodes run. */
export const SHARED_BROKER_ID = 1_000_000

export function isExtension(api: { readonly key: number }): boolean {
  return api.key >= reportLoad.key
}

/** In AlterPartitionReassignments: a tool chose the brokers, so the balancer may move these partitions later. */
export const computedAssignmentTag: UnknownTaggedField = {
  tag: PRIVATE_TAGS.alterPartitionReassignments.computedAssignment,
  data: Buffer.alloc(0),
}
