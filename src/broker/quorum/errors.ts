/** The errors with which the quorum rejects a command or a voter change, or stops. */
import type { VoterChangeRejection } from '../../coordination/raft/effect.ts'
import { errorCode } from '../../protocol/errors.ts'

/**
 * This node is not, or is no longer, the active controller.
 *
 * A command that was appended before the node lost leadership may still commit. The caller must treat the outcome as
 * unknown and check the image before it retries.
 */
export class NotController extends Error {
  readonly errorCode = errorCode.NOT_CONTROLLER
  /** The last known leader, or -1. */
  readonly leaderId: number

  constructor(leaderId: number, reason = 'this node is not the active controller') {
    super(reason)
    this.name = 'NotController'
    this.leaderId = leaderId
  }
}

/** The command's records could not be written. None of them is in the log, so a retry is safe. */
export class MetadataUnavailable extends Error {
  readonly errorCode = errorCode.KAFKA_STORAGE_ERROR

  constructor() {
    super('the metadata log cannot accept the change now')
    this.name = 'MetadataUnavailable'
  }
}

/** The leader rejected a change of the voter set (KIP-853). */
export class VoterChangeRejected extends Error {
  readonly reason: VoterChangeRejection

  constructor(reason: VoterChangeRejection) {
    super(`Cannot change the voters: ${reason}`)
    this.name = 'VoterChangeRejected'
    this.reason = reason
  }
}

/** This node cannot run on the cluster's feature levels, or with the release of its voters. The message names the remedy. */
export class IncompatibleCluster extends Error {}

/** The node must restart to repair its metadata log or snapshot. */
export class MetadataCorruption extends Error {
  /** Flipped bits were corrected just before, so only a copy from the quorum can help. */
  readonly isFoundAtStartup: boolean

  constructor(dir: string, reason: string, isFoundAtStartup: boolean) {
    super(`The metadata log in ${dir} is corrupt: ${reason}`)
    this.isFoundAtStartup = isFoundAtStartup
  }
}

/** This node stops, because it may have the last copy of the metadata and of records. */
export function lostMetadataError(offset: number): Error {
  return new Error(
    `The controller lacks metadata that this node knows to be committed, from offset ${offset} on. Another voter has probably started from an older copy of its disk. Nothing was changed here. To keep this node's topics and records, stop all nodes, move the data directories of the others away, run \`sluice recover --data-dir DIR\` on this one, and start all nodes. To keep those of the others, move this node's data directories away and start it again.`,
  )
}
