/**
 * A kafkajs service that sends and consumes under steady traffic, as plain data, and what can go wrong for it.
 * After a change of the generator, record Kafka's outcomes again.
 */
import { seededRandom } from '../../faults/support/seeded-random.ts'

export type ProducerKind = 'plain' | 'one in flight' | 'idempotent' | 'transactional'

export interface Group {
  /** With `transaction`, the group is an exactly-once stage that writes a result for each record. */
  readonly commit: 'auto' | 'manual' | 'background' | 'transaction'
  readonly handler: 'eachMessage' | 'eachBatch'
  /** Its handler takes a second now and then. */
  readonly isSlow: boolean
}

export type ServiceStep =
  /** Starts a member, at the end of the topic. It may pause itself at once, or subscribe to a second topic too. */
  | { do: 'start'; group: number; isPaused?: true; addsTopic?: true }
  /** Stops the group's oldest member. */
  | { do: 'stop'; group: number }
  /** Sends until the leaders have gathered, and through further metadata refreshes. One call of each handler may last that long. */
  | { do: 'traffic'; holdsHandlers: boolean }
  /**
   * Each new producer queues a send for each of its keys, and writes to a further topic, which refreshes its metadata.
   * The event loop then stops for `pauseMs`, and each producer queues another send for each key.
   */
  | { do: 'import'; kind: ProducerKind; producers: number; keys: number; pauseMs: number }
  /** The node restarts while the first group is in a handler that sends no heartbeat. A second member joins before that returns. */
  | { do: 'restart'; signal: 'SIGTERM' }

export interface Service {
  /** As in `service-17`. */
  readonly name: string
  readonly nodes: 1 | 3
  /** With `default`, it shares kafkajs's default id with other services too. */
  readonly clientIds: 'default' | 'shared' | 'own'
  readonly writer: Exclude<ProducerKind, 'transactional'>
  readonly groups: readonly Group[]
  readonly steps: readonly ServiceStep[]
}

/** The counts of one step. Those of 0 are absent, so a step without any trouble is empty. */
export interface Counts {
  rejected?: number
  'stored twice'?: number
  /** Records that are stored after a later one of their key. */
  'stored out of order'?: number
  'handled twice'?: number
  'handled out of order'?: number
  /** Records that two handlers of a group ran at the same time. */
  'handled at once'?: number
  /** Records that were acknowledged after a group had subscribed and joined, and that it has skipped. */
  missing?: number
  /** Records that a group got although they were acknowledged before it subscribed. */
  unwanted?: number
  /** Only in a step that starts and stops nothing. */
  rejoins?: number
  crashes?: number
}

/** A `failure` ends the service. */
export type ServiceOutcome = readonly (Counts & { failure?: string })[]

export function generateService(seed: number): Service {
  const random = seededRandom(seed)
  const pick = <const T>(...choices: T[]): T => choices[Math.floor(random() * choices.length)]
  const nodes = seed % 4 === 1 ? 1 : 3
  const groups: Group[] = []
  const steps: ServiceStep[] = []

  const addGroup = (): number => {
    const commit = pick('auto', 'manual', 'background', 'transaction')
    const handler = commit === 'transaction' ? 'eachBatch' : pick('eachMessage', 'eachBatch')
    return groups.push({ commit, handler, isSlow: pick(true, false) }) - 1
  }
  const start = (group: number, options = {}) => steps.push({ do: 'start', group, ...options })
  const stop = (group: number) => steps.push({ do: 'stop', group })
  const addImport = () => {
    const kind = pick('plain', 'one in flight', 'idempotent', 'idempotent', 'transactional')
    const isCrowd = kind === 'idempotent' && pick(true, false, false)
    const size = isCrowd ? { producers: 24, keys: 30 } : { producers: 1, keys: 100 }
    steps.push({ do: 'import', kind, ...size, pauseMs: isCrowd ? 0 : pick(300, 600, 1_500) })
  }
  const deployPausedGroup = () => {
    const paused = addGroup()
    const neighbour = addGroup()
    start(paused, { isPaused: true })
    start(neighbour)
    stop(neighbour)
    stop(paused)
    start(paused)
  }
  const deploy = () => {
    start(0, pick({}, { addsTopic: true }, { addsTopic: true }))
    stop(0)
  }

  const startsPaused = pick(true, false, false)
  if (startsPaused) deployPausedGroup()
  else start(addGroup())
  if (nodes === 1 && !startsPaused) {
    steps.push({ do: 'restart', signal: 'SIGTERM' })
    stop(0)
  }
  if (pick(true, false)) start(addGroup())
  steps.push({ do: 'traffic', holdsHandlers: pick(true, false) })
  addImport()
  pick(addImport, deploy, deploy)()

  return {
    name: `service-${seed}`,
    nodes,
    clientIds: pick('default', 'shared', 'shared', 'own', 'own'),
    writer: pick('plain', 'one in flight', 'idempotent'),
    groups,
    steps,
  }
}
