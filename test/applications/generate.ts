/** Generates a program from a seed. After a change here, record Kafka's outcomes again. */
import { seededRandom } from '../faults/support/seeded-random.ts'
import { type Application, CLIENTS, type Client, type Program, type Reset, type Step } from './program.ts'

type Pick = <const T>(...choices: T[]) => T
type Settings = Omit<Program, 'steps'>

const WRITE: Step = { do: 'write' }

function generateSettings(client: Client, seed: number, pick: Pick): Settings {
  const isKafkajs = client === 'kafkajs'
  const application: Application = {
    commit: pick('auto', 'auto', 'manual', 'late', 'never', 'never'),
    handler: isKafkajs ? pick('eachMessage', 'eachBatch') : 'eachMessage',
    protocol: isKafkajs ? 'classic' : pick('classic', 'classic', 'classic', 'consumer'),
    timing: isKafkajs ? pick('default', 'quick', 'quick', 'quick', 'quick', 'quick') : 'quick',
    clientId: pick('default', 'own', 'own'),
    queriesWatermarks: isKafkajs ? pick(true, false, false, false) : pick(true, false),
  }
  return {
    name: `${client}-${seed}`,
    client,
    nodes: seed % 2 === 0 ? 3 : 1,
    groupId: pick('fixed', 'fixed', 'fixed', 'fixed', 'random'),
    application,
    partitions: pick(1, 2, 3),
    compression: pick('None', 'None', 'None', 'None', 'GZIP', 'Snappy', 'LZ4', 'ZSTD'),
    isTransactional: pick(true, false, false, false),
  }
}

/** The things that may happen to an application with one running member. Each leaves one running. */
function episodes(settings: Settings, from: Reset, isCompacted: boolean, pick: Pick): Step[][] {
  const { client, application, groupId, partitions } = settings
  const start: Step = { do: 'start', from }
  const stop: Step = { do: 'stop' }
  const purge: Step = { do: 'purge', keep: pick(0, 2) }
  const grow: Step = { do: 'grow', partitions: partitions + 1 }
  const recreate: Step = { do: 'recreate', partitions: pick(1, partitions) }

  const all: Step[][] = [
    [stop, WRITE, start],
    [stop, WRITE, { do: 'start', from: from === 'latest' ? 'earliest' : 'latest' }],
    [stop, WRITE, { ...start, seek: pick('beginning', 'end') }],
    [start, WRITE, pick(stop, stop, { do: 'crash' })],
    [{ do: 'crash' }, WRITE, start],
    pick([grow], [stop, grow, start]),
    // DeleteRecords refuses a compacted topic.
    ...(isCompacted ? [] : [[stop, purge, start]]),
  ]
  // The broker sets this protocol's session timeout, so a crash would take 45 s.
  if (application.protocol === 'consumer')
    return all.filter((steps) => !steps.some((one) => one.do === 'crash'))
  if (client !== 'kafkajs') {
    const gaps = isCompacted ? [WRITE] : [WRITE, purge]
    return [
      ...all,
      ...gaps.flatMap(
        (gap) =>
          [
            [stop, gap, start],
            [stop, gap, { do: 'start', from: 'none' }],
          ] as Step[][],
      ),
    ]
  }

  return [
    ...all,
    [start, WRITE, stop],
    [{ do: 'rewind' }],
    [{ do: 'write', poison: true }],
    [{ do: 'pause', meanwhile: pick(undefined, 'skip', isCompacted ? 'skip' : 'purge') }],
    pick([recreate], [stop, recreate, start]),
    ...(groupId === 'fixed'
      ? [[stop, WRITE, { do: pick('resetOffsets', 'deleteGroup') }, start] as Step[]]
      : []),
  ]
}

function generateRestart({ nodes, application }: Settings, from: Reset, pick: Pick): Step[] {
  // With the default fetch wait, kafkajs's fetchers sleep for long enough that a stop meets them.
  const stops = nodes === 3 && (application.timing === 'default' || pick(true, false, false, false))
  if (!stops) return [{ do: 'restart', signal: pick('SIGTERM', 'SIGTERM', 'SIGKILL') }]
  return [
    { do: 'restart', signal: 'SIGTERM', stopsAt: pick(1, 2, 3) },
    { do: 'start', from },
  ]
}

/** Chance decides which member gets a partition, so without commits a second member takes the reset policy of the first. */
function withAgreeingMembers(steps: Step[]): Step[] {
  const running: Reset[] = []
  return steps.map((step) => {
    if (step.do === 'stop' || step.do === 'crash' || 'stopsAt' in step) running.shift()
    if (step.do !== 'start') return step
    const from = running[0] ?? step.from
    running.push(from)
    return { ...step, from }
  })
}

export function generate(client: Client, seed: number): Program {
  const random = seededRandom(seed * CLIENTS.length + CLIENTS.indexOf(client))
  const pick: Pick = (...choices) => choices[Math.floor(random() * choices.length)]
  const settings = generateSettings(client, seed, pick)
  const { commit, timing } = settings.application
  const from = pick('earliest', 'latest', 'latest')
  const history = pick<Step[]>(
    [],
    [WRITE],
    [WRITE],
    [WRITE],
    [{ do: 'compact' }],
    [{ do: 'purge', keep: pick(0, 2) }],
  )
  const isCompacted = history[0]?.do === 'compact'

  // Sluice may deliver records that Kafka skips. A write after each episode gives both the same commits again.
  const work = (): Step[] =>
    commit === 'late' && client === 'kafkajs' ? pick([WRITE], [WRITE, { do: 'commit' }, WRITE]) : [WRITE]
  // A developer who saw nothing at the end of the topic tries again from its beginning.
  const trial: Step[] =
    from === 'earliest' ? pick([], [], [{ do: 'start', from: 'latest' }, { do: 'stop' }]) : []
  const isIdle = trial.length === 0 && pick(true, false, false)
  const steps: Step[] = [...history, ...trial, { do: 'start', from }, ...(isIdle ? [] : work())]

  const restarts = timing === 'default' ? pick(true, true, false) : pick(true, false, false, false, false)
  if (restarts) steps.push(...generateRestart(settings, from, pick), ...work())
  const count = timing === 'default' ? Number(!restarts) : pick(1, 2, restarts ? 1 : 3)
  let { partitions } = settings
  for (let index = 0; index < count; index++) {
    // A record's id has one letter for its step.
    if (steps.length > 18) break
    const episode = pick(...episodes({ ...settings, partitions }, from, isCompacted, pick))
    partitions = episode.find((step) => 'partitions' in step)?.partitions ?? partitions
    steps.push(...episode, ...work())
  }
  const all: Step[] = [...steps, { do: 'stop' }]
  const sharesResets = settings.groupId === 'fixed' && (commit === 'never' || commit === 'late')
  return { ...settings, steps: sharesResets ? withAgreeingMembers(all) : all }
}
