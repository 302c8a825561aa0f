/**
 * Lets one rolling restart at a time stop a node. Two that only checked the cluster's health would both find it safe.
 *
 * The reservation must outlast a restart of the controller, so it is stored as a config of a private resource type, which
 * Kafka and earlier versions keep and ignore. Renewals stay in memory, like broker sessions: a new controller grants the
 * full time again, and no wall clock is involved.
 */

import type { MetadataDecision } from '../../../coordination/metadata/decision.ts'
import { configsOf, type MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { privateResourceType } from '../../../coordination/metadata/private-resources.ts'
import type { MetadataRecord } from '../../../coordination/metadata/record.ts'
import { errorCode } from '../../../protocol/errors.ts'
import {
  RESTART_RESERVATION_MS,
  type ReserveRestartRequest,
  type ReserveRestartResponseInput,
} from '../../../protocol/extensions/reserve-restart.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { MetadataQuorum } from '../../quorum/metadata-quorum.ts'

const RESOURCE = { type: privateResourceType.restartReservation, name: '' }
const KEY = 'reservation'

type Reservation = Pick<ReserveRestartRequest, 'reservationId' | 'nodeId'>

function recordOf(reservation: Reservation | null): MetadataRecord {
  const value = reservation && JSON.stringify(reservation)
  return {
    type: 'ConfigRecord',
    value: { resourceType: RESOURCE.type, resourceName: RESOURCE.name, name: KEY, value },
  }
}

export class RestartReservations {
  readonly #quorum: Pick<MetadataQuorum, 'status'>
  readonly #clock: Pick<Clock, 'monotonicMs'>
  #renewal = { leaderEpoch: -1, atMs: 0 }

  constructor(quorum: Pick<MetadataQuorum, 'status'>, clock: Pick<Clock, 'monotonicMs'>) {
    this.#quorum = quorum
    this.#clock = clock
  }

  decide(
    image: MetadataImage,
    { reservationId, nodeId, isRelease }: ReserveRestartRequest,
  ): MetadataDecision<ReserveRestartResponseInput> {
    const reply = { throttleTimeMs: 0, errorCode: errorCode.NONE, errorMessage: null, blockingNodeId: -1 }
    const current: Reservation | null = JSON.parse(configsOf(image, RESOURCE).get(KEY) ?? 'null')
    const isOwn = current?.reservationId === reservationId
    if (isRelease) return { records: isOwn ? [recordOf(null)] : [], reply }

    const { leaderEpoch } = this.#quorum.status
    const now = { leaderEpoch, atMs: this.#clock.monotonicMs() }
    // The holder may have renewed it with another controller meanwhile.
    if (this.#renewal.leaderEpoch !== leaderEpoch) this.#renewal = now
    if (current !== null && !isOwn && now.atMs - this.#renewal.atMs < RESTART_RESERVATION_MS)
      return { records: [], reply: { ...reply, blockingNodeId: current.nodeId } }

    this.#renewal = now
    return { records: isOwn && current.nodeId === nodeId ? [] : [recordOf({ reservationId, nodeId })], reply }
  }
}
