/** Each long command is stopped half way, by SIGINT and by an outage. The test then continues as the command says. */
import { describe, expect, it } from 'vitest'
import { emptyResult } from '../../src/admin-tools/connector-verification.ts'
import { runProgram } from '../../src/cli/program.ts'
import { STATE_FORMAT_VERSION } from '../../src/streams/state/state-directory.ts'
import { beforeGets } from '../broker/backup/support/damage.ts'
import {
  json,
  keysIn,
  RESTORE,
  send,
  startShop,
  successorOf,
  valuesOf,
} from '../broker/backup/support/shop.ts'
import { startStage, URL } from '../broker/backup/support/stage.ts'
import { fill, snapshotOf, untilWarning } from '../broker/bucket/support.ts'
import { startArchive } from '../broker/tiering/support/archive.ts'
import { capturingTerminal, printedCommands, streamOf } from './simulated-terminal.ts'

const numbers = (count: number) => Array.from({ length: count }, (_, index) => String(index + 1))
const LINES = numbers(12_000)
const LONG_LINES = numbers(300)
const INPUT = `${LINES.join('\n')}\n`
const sorted = (values: string[]) => values.toSorted((a, b) => Number(a) - Number(b))
const linesOf = (text: string) => text.split('\n').slice(0, -1)
const listed = (errors: string, label: string) =>
  new RegExp(`^${label}: (.+)$`, 'm').exec(errors)?.[1].split(', ') ?? []

/** Runs the command, and calls `strike` with a function that sends SIGINT once `count` responses to `api` have arrived. */
async function runUntil(stage, words: string, [api, count]: [string, number], strike, host = () => ({})) {
  const listeners = new Set<() => void>()
  const { terminal, result } = capturingTerminal(
    words,
    { SLUICE_BOOTSTRAP: stage.simulation.nodes.map(({ host }) => `${host}:9092`).join() },
    {
      readInput: () => streamOf(INPUT),
      onSignal: (signal, listener) => signal === 'SIGINT' && listeners.add(listener),
      offSignal: (_, listener) => listeners.delete(listener),
      exit() {},
    },
  )
  let seen = 0
  const onResponse = (event) => {
    if (event.api !== api || ++seen !== count) return
    strike(() => {
      for (const listener of listeners) listener()
    })
  }
  const { world: http, ...parts } = host((name) => onResponse({ api: name }))
  const publish = (event, message) => event === 'request' && onResponse(message())
  const world = { ...stage.simulation.client('stopped').world, readFile: () => null, publish, ...http }

  await stage.run(runProgram({ terminal, world, ...parts }), 900_000)
  expect(seen, result().errors).toBeGreaterThanOrEqual(count)
  return result()
}

async function ok(stage, words: string, input = '') {
  const result = await stage.sluice(words, 1, input)
  expect(result.exitCode, `${words}: ${result.errors}`).toBe(0)
  return result
}

async function withTopic({ nodes = 1, input = '', flags = '-p 6' } = {}) {
  const stage = await startStage({
    nodes,
    settings: { 'backup.enable': 'false', 'balancer.enable': 'false' },
  })
  await ok(stage, `topic create t ${flags}`)
  if (input !== '') await ok(stage, 'produce t', input)
  return stage
}

const HEAVY = `${'x'.repeat(100_000)}\n`.repeat(60)
const withRecords = () =>
  withTopic({ input: LONG_LINES.map((line) => `${line.padStart(28_000, '0')}\n`).join('') })
const withReplicas = () => withTopic({ nodes: 3, input: HEAVY, flags: '-p 3 -r 1' })
const storedIn = async (stage) => valuesOf(await stage.read('t')).flat()
const holders = async (stage) =>
  (await json(stage, 'topic describe t')).map(({ replicas }) => replicas).sort()
const topicsOf = (stage) => stage.run(stage.admin.listTopics())

/** A service that is busy until the command has been stopped. During an outage, it refuses connections. */
function busy(stage, onCall, name: string) {
  onCall(name)
  if (!stage.simulation.node(1).isRunning) throw new Error('connection refused')
  return stage.isStopped !== true
}

/** `signalCode` is the exit code after SIGINT, if that is an ordinary end. `outageCode` replaces the code for an unreachable cluster. */
const COMMANDS = [
  {
    words: 'produce t',
    start: () => withTopic({ nodes: 3 }),
    after: ['Produce', 4],
    async resume(stage, { errors }) {
      await ok(stage, `produce t ${/To resume at line \d+, use (--skip \d+)/.exec(errors)[1]}`, INPUT)
      expect(sorted([...new Set(await storedIn(stage))])).toEqual(LINES)
    },
  },
  {
    words: 'consume t',
    start: withRecords,
    after: ['Fetch', 2],
    signalCode: 0,
    async resume(stage, { output, errors }) {
      expect(errors).toContain(`${linesOf(output).length} records printed.`)
      expect(printedCommands(errors)).not.toEqual([])
      for (const words of printedCommands(errors)) output += (await ok(stage, words)).output
      expect(sorted(linesOf(output)).map(Number)).toEqual(LONG_LINES.map(Number))
    },
  },
  {
    words: 'consume t -g readers',
    start: withRecords,
    after: ['OffsetCommit', 1],
    signalCode: 0,
    async resume(stage, { output, errors }, words) {
      expect(errors).toContain('repeat the command')
      const all = linesOf(output + (await ok(stage, words)).output)
      expect(new Set(all).size).toBe(LONG_LINES.length)
      expect(all.length - LONG_LINES.length).toBeLessThanOrEqual(
        Number(/the last (\d+) again/.exec(errors)?.[1] ?? 0),
      )
    },
  },
  {
    words: 'perf produce t -n 2000 -s 10 --throughput 1000',
    start: withTopic,
    after: ['Produce', 3],
    signalCode: 0,
    async resume(stage, { output, errors }) {
      const [, count] =
        /^(?:Produced )?(\d+) (?:records in|of \d+ records sent to t were acknowledged)/m.exec(
          output + errors,
        )
      expect(Number(count)).toBeGreaterThan(0)
      expect((await storedIn(stage)).length).toBeGreaterThanOrEqual(Number(count))
    },
  },
  {
    words: 'perf consume t',
    start: withRecords,
    after: ['Fetch', 2],
    signalCode: 0,
    resume: (_, { output, errors }) =>
      expect(output + errors).toMatch(/^(Consumed \d+ records|\d+ records read)/m),
  },
  {
    words: 'topic delete a b c d --execute',
    async start() {
      const stage = await withTopic()
      await ok(stage, 'topic create a b c d')
      return stage
    },
    after: ['DeleteTopics', 2],
    async resume(stage, { output, errors }) {
      const rest = listed(errors, 'Not begun')
      const unknown = listed(errors, 'Failed or not confirmed')
      expect([...linesOf(output).map((line) => line.at(-1)), ...unknown, ...rest]).toEqual([
        'a',
        'b',
        'c',
        'd',
      ])
      await stage.sluice(`topic delete ${unknown} --execute`)
      await ok(stage, `topic delete ${rest.join(' ')} --execute`)
      expect(await topicsOf(stage)).toEqual(['t'])
    },
  },
  {
    words: 'partition reassign t --to 1 --execute --throttle 200KB',
    start: withReplicas,
    after: ['ListPartitionReassignments', 3],
    async resume(stage, { errors }) {
      expect(listed(errors, 'The cluster goes on with')).toHaveLength(2)
      await ok(stage, printedCommands(errors)[0])
      expect(await holders(stage)).toEqual(['1', '1', '1'])
    },
  },
  {
    words: 'node drain 3 --execute --throttle 200KB',
    start: withReplicas,
    after: ['ListPartitionReassignments', 4],
    async resume(stage, { errors }, words) {
      expect(errors).toContain(
        'Broker 3 is not drained yet, so keep it running. To continue, repeat the command.',
      )
      await ok(stage, words)
      expect((await holders(stage)).join()).not.toContain('3')
    },
  },
  {
    words: 'cluster balance --execute',
    async start() {
      const stage = await withTopic({ nodes: 3, flags: '-p 6 -r 1' })
      await ok(stage, 'node drain 3 --execute')
      await ok(stage, 'node drain 3 --undo')
      return stage
    },
    after: ['Balance', 2],
    async resume(stage, { errors }, words) {
      expect(errors).toMatch(/The last status was: .*\n.*repeat the command/)
      await ok(stage, words)
      expect(await holders(stage)).toEqual(['1', '1', '2', '2', '3', '3'])
    },
  },
  {
    words: 'partition verify t',
    outageCode: 1,
    start: () => withTopic({ input: INPUT }),
    after: ['VerifyReplica', 5],
    async resume(stage, { output, errors }) {
      for (const words of printedCommands(errors)) output += (await ok(stage, words)).output
      const counts = [...(errors + output).matchAll(/(\d+) valid/g)].map(([, count]) => Number(count))
      expect([counts.length, counts[0] + counts[1]]).toEqual([2, 6])
    },
  },
  {
    words: 'partition discard-corrupt t 0 --execute',
    outageCode: 1,
    start: () => withTopic({ nodes: 3 }),
    // Two plans on three brokers come first.
    after: ['DiscardCorrupt', 7],
    async resume(stage, { errors }, words) {
      expect(errors).toMatch(/logs? says? (which: 1|what).*repeat the command/s)
      await ok(stage, words)
    },
  },
  {
    words: 'backup create',
    start: startShop,
    after: ['Backup', 1],
    async resume(stage, { errors }, words) {
      expect(errors).toMatch(/No new restore point is confirmed.*repeat the command/)
      await ok(stage, words)
    },
  },
  {
    words: 'topic restore orders --as copy',
    // The response that begins the restore is abandoned.
    only: 'SIGINT',
    start: startShop,
    after: ['Backup', 1],
    async resume(stage, { errors }, words) {
      expect(errors).toContain('If copy exists now, delete that topic. Then repeat the command.')
      await ok(stage, 'topic delete copy --execute')
      await stage.until(async () => (await json(stage, 'backup status')).restores.length === 0)
      await ok(stage, words)
      expect(valuesOf(await stage.read('copy'))).toEqual([['first', 'second', 'third'], ['other']])
    },
  },
  {
    words: 'topic restore orders --as later',
    start: startShop,
    after: ['FindCoordinator', 1],
    async resume(stage, { errors }) {
      await stage.until(async () => (await json(stage, 'backup status')).restores.length === 0)
      expect(errors).toContain('The cluster goes on restoring later')
      for (const words of printedCommands(errors)) await ok(stage, words)
      expect(valuesOf(await stage.read('later'))).toEqual([['first', 'second', 'third'], ['other']])
      expect((await ok(stage, 'consume later -g billing')).output.split('\n').sort()).toEqual([
        '',
        'other',
        'third',
      ])
    },
  },
  {
    words: 'bucket discard --prefix NAME --execute',
    async start() {
      const stage = await startShop()
      await ok(stage, 'config alter  -t broker --set backup.enable=false --execute')
      return Object.assign(stage, { name: `backups/data/${stage.point.backupId}/` })
    },
    after: ['ManageBucket', 1],
    async resume(stage, { errors }, words) {
      expect(errors).toMatch(/Some objects may be deleted already.*repeat the command/)
      await ok(stage, words)
      expect(keysIn(stage, stage.name)).toEqual([])
    },
  },
  {
    words: 'bucket adopt NAME --as saved',
    async start() {
      const archive = await startArchive()
      const rollBack = snapshotOf(archive)
      await archive.write(55, 65)
      await archive.until(() => archive.keys('.50-60.segment').length > 0)
      await archive.simulation.pass(5_000)
      for (const key of archive.keys('writers/')) archive.store.objects.delete(key)
      await rollBack()
      await fill(archive, 't', 155, 165)
      await untilWarning(archive, '.50-60.segment')
      return Object.assign(archive, { name: archive.imageOf().topicIds.get('t') })
    },
    after: ['copy', 1],
    host: (stage) => (onCall) => {
      stage.store.onChanged = (key) => key.endsWith('.segment') && !key.includes(stage.name) && onCall('copy')
      return {}
    },
    async resume(stage, { errors }) {
      await stage.simulation.pass(5_000)
      if (!(await topicsOf(stage)).includes('saved')) await ok(stage, printedCommands(errors)[0])
      expect(await stage.numbers('saved')).toEqual(numbers(10).map((number) => 49 + Number(number)))
      expect(errors).toContain(`--copy-id ${stage.imageOf().topicIds.get('saved')}`)
    },
  },
  {
    words: 'streams reset app --execute',
    async start() {
      const stage = await withTopic()
      await ok(stage, 'topic create app-topology app-counts-changelog -p 1')
      await ok(
        stage,
        'produce app-topology',
        JSON.stringify({ version: STATE_FORMAT_VERSION, entries: [{ topic: 'counts-changelog' }] }),
      )
      await ok(stage, 'group reset app -t t --to 0 --execute')
      return stage
    },
    after: ['DeleteTopics', 1],
    async resume(stage, { errors }, words) {
      expect([...listed(errors, 'Deleted'), ...listed(errors, 'Not deleted, or not confirmed')]).toEqual([
        'the offsets of group app',
        'app-counts-changelog',
        'app-topology',
      ])
      await ok(stage, words)
      expect(await topicsOf(stage)).toEqual(['t'])
    },
  },
  {
    words: 'connector verify pg --connect http://connect:8083',
    start: withTopic,
    after: ['GET', 2],
    host: (stage) => (onCall) => ({
      world: {
        http: {
          async request({ method }) {
            const state = busy(stage, onCall, method) ? 'RUNNING' : 'DONE'
            const report = { ...emptyResult(), id: 'first', state, error: null }
            return { status: 200, headers: {}, body: JSON.stringify(report) }
          },
        },
      },
    }),
    async resume(stage, { errors }, words, host) {
      expect(errors).toMatch(/The last status was: Tables.*\n.*use --last/)
      expect(await runUntil(stage, `${words} --last`, ['GET', 1], () => {}, host)).toMatchObject({
        exitCode: 0,
      })
    },
  },
  {
    words: 'mirror status --from a:9092 --to b:9092 --wait 1m',
    outageCode: 1,
    start: withTopic,
    after: ['status', 3],
    host: (stage) => (onCall) => ({
      mirror: {
        async status() {
          const blockers = busy(stage, onCall, 'status') ? ['t lags by 5 records'] : []
          return [
            { flow: 'a->b', safe: blockers.length === 0, blockers, looping: [], topics: [], groups: [] },
          ]
        },
      },
    }),
    async resume(stage, { errors }, words, host) {
      expect(errors).toMatch(/a->b was not safe yet: t lags by 5 records.\n.*repeat the command/)
      expect(await runUntil(stage, words, ['status', 1], () => {}, host)).toMatchObject({ exitCode: 0 })
    },
  },
]

describe.each(['SIGINT', 'an outage'])('after %s', (cause) => {
  const commands = COMMANDS.filter(({ only = cause }) => only === cause)
  it.each(commands.map((command) => [command.words, command]))('%s can be continued', async (_, command) => {
    using stage = await command.start()
    const words = command.words.replace('NAME', stage.name)
    const host = command.host?.(stage)
    const killAll = () => {
      for (const node of stage.simulation.nodes) node.kill()
    }
    const strike = cause === 'SIGINT' ? (interrupt) => interrupt() : killAll
    const result = await runUntil(stage, words, command.after, strike, host)
    expect(result.exitCode, result.errors).toBe(
      cause === 'SIGINT' ? (command.signalCode ?? 130) : (command.outageCode ?? 4),
    )

    stage.isStopped = true
    await stage.simulation.start()
    await command.resume(stage, result, words, host)
  })
})

describe('produce', () => {
  const rangesOf = (errors: string, label: string) =>
    (new RegExp(`${label}: line ([\\d, -]+)\\.`).exec(errors)?.[1].split(', ') ?? []).flatMap((range) => {
      const [first, last = first] = range.split('-').map(Number)
      return LINES.slice(first - 1, last)
    })

  it.each(['dies', 'freezes'])(
    'lists every line that is missing when one of three leaders %s',
    async (fault) => {
      using stage = await withTopic({ nodes: 3, flags: '-p 6 -r 1' })
      const node = stage.simulation.node(2)
      const strike = () =>
        fault === 'dies' ? node.kill() : node.freeze(stage.simulation.queue.nowMs + 150_000)
      const { errors } = await runUntil(stage, 'produce t', ['Produce', 4], strike)
      if (fault === 'freezes') await stage.simulation.pass(150_000)
      await stage.simulation.start()
      const stored = new Set(await storedIn(stage))
      const [, resumed, rest] = /use --skip (\d+).*use --skip (\d+)/s.exec(errors).map(Number)
      const missing = new Set([...rangesOf(errors, 'Not sent'), ...rangesOf(errors, 'Not confirmed')])

      expect(missing.size).toBeGreaterThan(100)
      expect(errors).toContain(`${rest - missing.size} records sent.`)
      expect(LINES.slice(0, rest).filter((line) => !stored.has(line) && !missing.has(line))).toEqual([])
      expect(LINES.slice(0, resumed).filter((line) => !stored.has(line))).toEqual([])
      expect(
        [...rangesOf(errors, 'Not sent'), ...LINES.slice(rest)].filter((line) => stored.has(line)),
      ).toEqual([])
    },
  )

  it('counts the records in flight as unconfirmed when a second SIGINT ends the wait', async () => {
    using stage = await withTopic()
    const { errors } = await runUntil(stage, 'produce t', ['Produce', 1], (interrupt) => {
      stage.simulation.node(1).kill()
      for (const delayMs of [200, 2_000]) stage.clock.schedule(delayMs, interrupt)
    })
    await stage.simulation.start()
    expect(errors).toMatch(/^sluice: stopped by SIGINT\n\d+ records sent. Not confirmed: line/)
    await ok(stage, `produce t ${/--skip \d+/.exec(errors)[0]}`, INPUT)
    expect(new Set(await storedIn(stage)).size).toBe(LINES.length)
  })
})

describe.each(['SIGINT', 'a failure of the store'])('after %s', (cause) => {
  async function stopAtLastPack(next, words: string) {
    const host = (onCall) => {
      beforeGets(next, (key, range) => {
        const body = next.store.objects.get(key)
        if (
          !key.includes('/packs/') ||
          !body.subarray(range.position, range.position + range.sizeBytes).includes('last')
        )
          return
        onCall('get')
        // Also ends the work that the signal has abandoned, as the end of the process would.
        throw new Error('Access denied')
      })
      async function openBucket() {
        const bucket = await next.bucketOn(1)
        // This small point takes one step, so report an earlier one.
        async function verify(choice, onProgress, options) {
          onProgress((await bucket.list()).points.at(-1), 100)
          return bucket.verify(choice, onProgress, options)
        }
        return { ...bucket, verify }
      }
      return { openBucket }
    }
    const result = await runUntil(
      next,
      words,
      ['get', 1],
      (interrupt) => cause === 'SIGINT' && interrupt(),
      host,
    )
    expect(result.exitCode).toBe(cause === 'SIGINT' ? 130 : 1)
    await next.simulation.pass(1_000)
    beforeGets(next, () => {})
    return result.errors
  }

  async function withLaterPoint() {
    const shop = await startShop()
    await send(shop, 'orders', ['last'], 1)
    return Object.assign(shop, { point: await json(shop, 'backup create') })
  }

  it('restore can be continued', async () => {
    using shop = await withLaterPoint()
    using next = successorOf(shop)
    expect(await stopAtLastPack(next, `${RESTORE} --execute`)).toMatch(
      /start no node.*\n.*repeat the command/,
    )
    await ok(next, `${RESTORE} --execute`)
    await next.simulation.start()
    expect(valuesOf(await next.read('orders'))).toEqual([
      ['first', 'second', 'third'],
      ['other', 'last'],
    ])
  })

  it('backup verify can be repeated for the same point', async () => {
    using shop = await withLaterPoint()
    using next = successorOf(shop)
    const [, flag] = /repeat the command with (--point \S+)\.$/m.exec(
      await stopAtLastPack(next, `backup verify --from ${URL}`),
    )
    expect((await ok(next, `backup verify --from ${URL} ${flag}`)).output).toContain(
      `Verified the restore point ${shop.point.id}`,
    )
  })
})
