/** Runs one seed's requests against both brokers in lockstep. */
import { randomBytes } from 'node:crypto'
import { errorCode } from '../../src/protocol/errors.ts'
import { apiVersions } from '../../src/protocol/messages/api-versions.ts'
import { apiByKey } from '../../src/protocol/messages/index.ts'
import type { Value } from '../../src/protocol/schema/field.ts'
import type { Api } from '../../src/protocol/schema/message.ts'
import { SeededRandom } from '../../src/runtime/seeded-random.ts'
import { compare, type Mismatch } from './compare.ts'
import { type DeliberateDifference, findDeliberate } from './deliberate.ts'
import { type GeneratedRequest, generateRequest } from './generate.ts'
import { CLOCK_GAP_MS, normalize } from './normalize.ts'
import { profileOf } from './profiles.ts'
import { Session } from './session.ts'
import { isStruct, Wire } from './wire.ts'

/** A group request without a response after this long counts as waiting for other members. */
const BLOCKED_MS = 1_500

export interface SharedApi {
  readonly api: Api
  readonly versions: readonly number[]
}

export interface Setup {
  /** HOST:PORT of each broker. */
  readonly sluice: string
  readonly peer: string
  readonly apis: readonly SharedApi[]
  readonly steps: number
}

export interface Step {
  readonly request: GeneratedRequest
  /** The normalized responses. */
  readonly sluice: unknown
  readonly peer: unknown
  readonly unexpected: readonly Mismatch[]
  readonly deliberate: readonly DeliberateDifference[]
}

/** The APIs and versions that both brokers advertise. */
export async function sharedApis(sluice: string, peer: string): Promise<SharedApi[]> {
  const [ours, theirs] = await Promise.all([advertisedApis(sluice), advertisedApis(peer)])
  return ours.flatMap(({ apiKey, minVersion, maxVersion }) => {
    const api = apiByKey(apiKey)
    const other = theirs.find((entry) => entry.apiKey === apiKey)
    if (api === undefined || other === undefined) return []
    const min = Math.max(minVersion, other.minVersion, api.versions.min)
    const max = Math.min(maxVersion, other.maxVersion)
    return min > max
      ? []
      : { api, versions: Array.from({ length: max - min + 1 }, (_, index) => min + index) }
  })
}

async function advertisedApis(address: string) {
  const wire = new Wire(address)
  const response = await wire.send({ api: apiVersions, version: 0, body: {} })
  wire.close()
  if (!isStruct(response)) throw new Error(`ApiVersions to ${address}: ${response}`)
  return (response as Value<typeof apiVersions.response>).apiKeys
}

/** Even seeds concentrate on transactions. Ends early once the brokers' states differ, because later responses would only repeat that difference. */
export async function runSequence(setup: Setup, seed: number): Promise<Step[]> {
  const prefix = `diff-${randomBytes(4).toString('hex')}-`
  const startMs = Date.now() - CLOCK_GAP_MS
  const isTransactional = seed % 2 === 0 && setup.apis.some(({ api }) => profileOf(api).transactionalWeight)
  const sluice = new Session(setup.sluice, prefix, startMs, isTransactional)
  const peer = new Session(setup.peer, prefix, startMs, isTransactional)
  const onBoth = <T>(action: (session: Session) => Promise<T>) => Promise.all([action(sluice), action(peer)])
  const random = new SeededRandom(seed)
  const weighted = setup.apis.flatMap((shared) => {
    const { weight = 1, transactionalWeight = 0 } = profileOf(shared.api)
    return Array<SharedApi>(Math.round(10 * (isTransactional ? transactionalWeight : weight))).fill(shared)
  })
  // Only the newest versions use the transaction protocol of KIP-890.
  const newestShare = isTransactional ? random.pick([0, 0.5, 0.9]) : 0
  const steps: Step[] = []
  try {
    await onBoth((session) => session.open())
    await onBoth((session) => session.readState())
    while (steps.length < setup.steps) {
      const { api, versions } = random.pick(weighted)
      const version = random.chance(newestShare) ? Math.max(...versions) : random.pick(versions)
      const requestSeed = random.below(2 ** 31)
      const [ours, theirs] = await onBoth((session) =>
        execute(session, generateRequest(api, version, session, requestSeed)),
      )
      const inState = compare(ours.state, theirs.state, 'state')
      const inResponse = compare(ours.response, theirs.response)
      steps.push(
        classify(
          { request: ours.request, sluice: ours.response, peer: theirs.response },
          inResponse,
          inState,
          steps,
        ),
      )
      if (inState.length > 0 || (api.name === 'JoinGroup' && inResponse.length > 0)) break
      // Fetch sessions cannot be read back, so start over when they may differ.
      if (api.name === 'Fetch' && inResponse.length > 0)
        for (const session of [sluice, peer]) session.fetchSession = { id: 0, epoch: 0 }
    }
  } finally {
    await onBoth((session) => session.close())
  }
  return steps
}

async function execute(session: Session, request: GeneratedRequest) {
  const { writes, mayBlock, ignore } = profileOf(request.api)
  let outcome = await session.wire.send(request, mayBlock ? BLOCKED_MS : undefined)
  // InitProducerId aborts an open transaction. Kafka makes the client retry meanwhile, and Sluice waits.
  if (isStruct(outcome) && outcome.errorCode === errorCode.CONCURRENT_TRANSACTIONS) {
    await session.awaitCompletion()
    outcome = await session.wire.send(request)
  }
  session.learn(request, outcome)
  if (writes === 'metadata' || request.body.acks === 0) await session.awaitMetadata()
  const state = writes === undefined ? null : normalize(await session.readState(), session)
  return { request, response: normalize(outcome, session, ignore), state }
}

function classify(
  exchange: Pick<Step, 'request' | 'sluice' | 'peer'>,
  inResponse: Mismatch[],
  inState: Mismatch[],
  earlier: readonly Step[],
): Step {
  const history = earlier.map(({ request }) => request.api.name)
  const deliberate = new Set<DeliberateDifference>()
  const isUnexpected = (mismatch: Mismatch): boolean => {
    const entry = findDeliberate({ ...exchange.request, ...mismatch, history, responses: exchange })
    if (entry !== undefined) deliberate.add(entry)
    return entry === undefined
  }
  const unexpected = inResponse.filter(isUnexpected)
  if (![...deliberate].some(({ changesState }) => changesState))
    unexpected.push(...inState.filter(isUnexpected))
  return { ...exchange, unexpected, deliberate: [...deliberate] }
}
