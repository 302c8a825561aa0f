/** The group protocols that the consumers of one seed use. */
import { assignors, type ConsumerOptions } from '../../client/index.ts'

/** The broker's configs must match it for the consumer protocol. */
export const SESSION_TIMEOUT_MS = 2_000

const EAGER: ConsumerOptions = { protocol: 'classic' }
const COOPERATIVE: ConsumerOptions = { protocol: 'classic', assignors: [assignors.cooperativeSticky] }
/**
 * A coordinator stores only the selected assignor. If that were range, its successor would refuse cooperative
 * members.
 */
const EAGER_STICKY: ConsumerOptions = { assignors: [assignors.cooperativeSticky, assignors.range] }
const UNIFORM: ConsumerOptions = { protocol: 'consumer' }
const RANGE: ConsumerOptions = { protocol: 'consumer', serverAssignor: 'range' }

/** Each process picks from its seed's list. A mixed group migrates between the protocols while it runs. */
export const PROTOCOL_MIXES: readonly {
  readonly name: string
  readonly choices: readonly ConsumerOptions[]
}[] = [
  { name: 'eager', choices: [EAGER] },
  { name: 'cooperative', choices: [COOPERATIVE] },
  { name: 'KIP-848', choices: [UNIFORM, RANGE] },
  { name: 'mixed', choices: [EAGER_STICKY, COOPERATIVE, UNIFORM] },
]
