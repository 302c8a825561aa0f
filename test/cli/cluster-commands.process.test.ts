/** Runs admin commands against a cluster started with `start --nodes 3`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { freePortWith } from '../cluster/support/free-port.ts'
import { execute, type Launched, launch, tryExecute } from '../support/processes.ts'
import { sluiceCommand } from '../support/sluice.ts'
import { until } from '../support/wait.ts'

const NODES = 3
const QUORUM_PORT_OFFSET = 1_000

const directory = mkdtempSync(join(tmpdir(), 'sluice-local-'))
let nodes: Launched
let bootstrap = ''

function run(words: readonly string[]) {
  return tryExecute(sluiceCommand(words), { env: { ...process.env, SLUICE_BOOTSTRAP: bootstrap }, input: '' })
}

async function rows<Row>(words: string): Promise<Row[]> {
  const { code, stdout, stderr } = await run([...words.split(' '), '-o', 'json'])
  expect([code, stderr]).toEqual([0, expect.not.stringContaining('sluice:')])
  return JSON.parse(stdout) as Row[]
}

beforeAll(async () => {
  const port = await freePortWith(
    Array.from({ length: NODES }, (_, node) => [node, QUORUM_PORT_OFFSET + node]).flat(),
  )
  bootstrap = `127.0.0.1:${port}`
  const words = ['start', '--nodes', String(NODES), '--listen', `127.0.0.1:${port}`, '--data-dir', directory]
  nodes = launch(sluiceCommand([...words, '--set', 'log.level=error']), {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  await nodes.printed('point any Kafka client at')
}, 60_000)

afterAll(async () => {
  expect((await nodes.kill('SIGINT')).code).toBe(0)
  rmSync(directory, { recursive: true, force: true })
}, 30_000)

/** Gracefully stops one node process of this test's cluster. */
async function stopNode(node: number): Promise<void> {
  const list = await execute(['pgrep', '-f', `start --node-id ${node} .*${directory}/${node}`])
  const pid = Number(list.trim().split('\n')[0])
  process.kill(pid, 'SIGTERM')
  await until(`node ${node} has stopped`, 10_000, () => {
    try {
      process.kill(pid, 0)
      return null
    } catch {
      return true
    }
  })
}

interface Placed {
  readonly partition: number
  readonly leader: number
  readonly replicas: string
  readonly isr: string
}

describe('sluice, with three nodes', () => {
  it('lists brokers, voters and cluster health', async () => {
    const brokers = await rows<{ broker: number; fenced: boolean }>('cluster brokers')
    expect(brokers.map(({ broker, fenced }) => [broker, fenced])).toEqual([
      [1, false],
      [2, false],
      [3, false],
    ])
    const quorum = await rows<{ node: number; role: string }>('cluster quorum')
    expect(quorum.map(({ role }) => role).sort()).toEqual(['leader', 'voter', 'voter'])
    const health = await rows<{ what: string; value: number }>('cluster describe')
    expect(health).toContainEqual({ what: 'partitions without a leader', value: 0 })
    expect(await rows<{ broker: number }>('log dirs')).toHaveLength(3)
  })

  it('prints a plan, executes it with a throttle, and removes the throttle', async () => {
    const created = await run(['topic', 'create', 'orders', '-p', '4', '--replication-factor', '2'])
    const existing = await run(['topic', 'create', 'orders', '--if-not-exists'])
    expect(created.stdout).toContain('Created topic orders\n')
    expect(existing.stdout).toContain('Topic orders already exists\n')
    for (const result of [created, existing])
      expect(result.stdout).toContain('partitions: 4, replication factor: 2')
    const plan = await run(['partition', 'reassign', 'orders', '--to', '1,2'])
    expect(plan.stderr).toContain('repeat the command with --execute')
    const done = await run('partition reassign orders --to 1,2 --execute --throttle 50M'.split(' '))
    expect([done.code, done.stderr]).toEqual([0, expect.stringContaining('Reassigned')])
    const placed = await rows<Placed>('topic describe orders')
    for (const { replicas } of placed) expect(replicas).not.toContain('3')
    expect(await rows('partition list-reassignments')).toEqual([])
    const configs = await rows<{ name: string; source: string }>('config describe orders -t topic')
    expect(configs.filter(({ name, source }) => name.includes('throttled') && source !== 'default')).toEqual(
      [],
    )
  })

  it('elects preferred leaders', async () => {
    const { code } = await run(['partition', 'elect-leader'])
    expect(code).toBe(0)
    const placed = await rows<Placed>('topic describe orders')
    for (const { leader, replicas } of placed) expect(String(leader)).toBe(replicas.split(',')[0])
  })

  it('uncordons a broker with drain --undo', async () => {
    expect((await run('node drain 3 --execute'.split(' '))).code).toBe(0)
    const undone = await run('node drain 3 --undo'.split(' '))
    expect([undone.code, undone.stdout]).toEqual([0, 'Uncordoned broker 3\n'])
    await run('topic create wide -p 3 --replication-factor 3'.split(' '))
    for (const { isr } of await rows<Placed>('topic describe wide')) expect(isr.split(',')).toHaveLength(3)
    const unknown = await run('config alter 3 -t broker --set cordoned.log.dirs=/nope'.split(' '))
    expect([unknown.code, unknown.stderr]).toEqual([1, expect.stringContaining('Missing entries : /nope')])
    await run(['topic', 'delete', 'wide', '--execute'])
  })

  it('drains a node and removes it from the quorum once it has no replicas', async () => {
    const early = await run(['node', 'remove', '2', '--execute'])
    expect([early.code, early.stderr]).toEqual([1, expect.stringContaining('still holds replicas')])
    expect((await run('node drain 2 --execute'.split(' '))).code).toBe(0)
    const placed = await rows<Placed>('topic describe orders')
    for (const { replicas } of placed) expect(replicas).not.toContain('2')
    await run('topic create later -p 6 --replication-factor 2'.split(' '))
    for (const { replicas } of await rows<Placed>('topic describe later')) expect(replicas).not.toContain('2')
    const states = await rows<{ broker: number; state: string }>('log dirs')
    expect(states.map(({ state }) => state)).toEqual(['online', 'cordoned', 'online'])
    await stopNode(2)
    const undone = await run('node drain 2 --undo'.split(' '))
    expect([undone.code, undone.stderr]).toEqual([1, expect.stringContaining('broker 2 is unavailable')])
    const again = await run('node drain 2 --execute'.split(' '))
    expect([again.code, again.stderr]).toEqual([0, expect.stringContaining('broker 2 is unavailable')])
    const removed = await run(['node', 'remove', '2', '--execute'])
    expect([removed.code, removed.stdout]).toEqual([0, 'Removed node 2 from the cluster\n'])
    await until('node 2 is no longer a voter', 10_000, async () => {
      const quorum = await rows<{ node: number; role: string }>('cluster quorum')
      return quorum.some(({ node, role }) => node === 2 && role !== 'observer') ? null : true
    })
  })

  it('rejects single-node options with --nodes', async () => {
    const { code, stderr } = await run(['start', '--nodes', '3', '--node-id', '7'])
    expect([code, stderr]).toEqual([1, expect.stringContaining('--nodes sets node.id for each node')])
  })
})
