/**
 * Loses one of three hosts, each with two brokers, under acks=all load, and checks every acknowledged record.
 *
 *   npm run faults -- hosts [--seconds 10]    (root, Linux: network namespaces)
 *
 * The lost host is that of the active controller. Its packets are dropped, its processes are killed and its data is deleted.
 * The records are read back from the two other hosts. The host then returns with an empty disk, and must catch up.
 * `--seconds` is how long the load runs before and after the loss.
 */
import { readFileSync, rmSync } from 'node:fs'
import { Admin, type Cluster, clusterHealth, healthProblems } from '../../../src/client/internal.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { type Launched, launch, tryExecuteSync } from '../../support/processes.ts'
import { PROGRAM } from '../../support/sluice.ts'
import { until } from '../../support/wait.ts'
import { NodeNetworks } from '../support/node-networks.ts'
import { labelOf, NumberedWriter, parseNumbered, senderTo } from '../support/numbered-writer.ts'
import { readPartition } from '../support/read-partition.ts'
import { conclude, numberArgument, pause } from '../support/script.ts'
import { connectTo } from '../support/test-client.ts'

const HOSTS = [1, 2, 3]
const TOPIC = 'numbers'
const PARTITIONS = 12
const PORT = 21_092
const CONTROLLER_PORT = 21_192
const WAIT_MS = 120_000
/** Short, so that the client soon gives up on the silent host. */
const REQUEST_TIMEOUT_MS = 4_000

const hostOfBroker = (id: number): number => id % 1_000

class Host {
  readonly #id: number
  readonly #networks: NodeNetworks
  readonly #directory: string
  supervisor: Launched | null = null

  constructor(id: number, networks: NodeNetworks, parent: string) {
    this.#id = id
    this.#networks = networks
    this.#directory = `${parent}/${id}`
  }

  async start(): Promise<void> {
    const voters = HOSTS.map((id) => `${id}@${this.#networks.hostOf(id)}:${CONTROLLER_PORT}`)
    const command = [
      ...this.#networks.launcherOf(this.#id),
      ...[process.execPath, PROGRAM, 'start', '--brokers', '2', '--node-id', String(this.#id)],
      ...['--listen', `${this.#networks.hostOf(this.#id)}:${PORT}`, '--quorum', voters.join()],
      ...['--data-dir', this.#directory],
    ]
    this.supervisor = launch(command, { stdio: ['ignore', 'pipe', 'pipe'] })
    await this.supervisor.printed('point any', WAIT_MS)
  }

  /** Kills the supervisor and its brokers. They are frozen first, so that none reacts to the end of another. */
  async destroy(): Promise<void> {
    const pid = this.supervisor?.isRunning() ? this.supervisor.child.pid : undefined
    if (pid !== undefined) {
      process.kill(pid, 'SIGSTOP')
      const brokers = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean)
      for (const id of [...brokers.map(Number), pid]) process.kill(id, 'SIGKILL')
    }
    await this.supervisor?.exited
    rmSync(this.#directory, { recursive: true, force: true })
  }
}

/** One writer for each partition. `stop` resolves to the longest time that one waited for an acknowledgement. */
function startLoad(cluster: Cluster) {
  const send = senderTo(TOPIC, new Producer(cluster, { requestTimeoutMs: REQUEST_TIMEOUT_MS }))
  const writers = Array.from(
    { length: PARTITIONS },
    (_, index) => new NumberedWriter(`w${index}`, index, send),
  )
  let isRunning = true
  const loops = writers.map(async (writer) => {
    let longestMs = 0
    for (let lastMs = performance.now(); isRunning;) {
      if (!(await writer.sendNext())) continue
      longestMs = Math.max(longestMs, performance.now() - lastMs)
      lastMs = performance.now()
    }
    return longestMs
  })
  return {
    writers,
    counts: (): number[] => writers.map(({ acknowledgedCount }) => acknowledgedCount),
    async stop(): Promise<number> {
      isRunning = false
      return Math.max(...(await Promise.all(loops)))
    },
  }
}

async function checkPlacement(admin: Admin, violations: string[]): Promise<void> {
  const [topic] = await admin.describeTopics([TOPIC])
  for (const { replicas } of topic.partitions)
    if (new Set(replicas.map(hostOfBroker)).size !== HOSTS.length)
      violations.push(`the replicas ${replicas} are not on ${HOSTS.length} hosts`)
}

/** Returns the number of records in the topic. */
async function checkRecords(
  cluster: Cluster,
  writers: readonly NumberedWriter[],
  violations: string[],
): Promise<number> {
  let count = 0
  for (const writer of writers) {
    count += await readPartition(cluster, TOPIC, writer.partition, 0, (value) => {
      const record = parseNumbered(value)
      if (record?.name === writer.name) writer.saw(record.number, violations)
      else violations.push(`partition ${writer.partition} has the foreign record ${labelOf(value)}`)
    })
    writer.check(violations)
  }
  return count
}

async function loseHost(hosts: readonly Host[], networks: NodeNetworks, loadMs: number): Promise<string[]> {
  const violations: string[] = []
  const total = (counts: readonly number[]): number => counts.reduce((sum, count) => sum + count)
  await Promise.all(hosts.map((host) => host.start()))
  const cluster = connectTo(
    HOSTS.map((id) => `${networks.hostOf(id)}:${PORT}`).join(),
    WAIT_MS,
    REQUEST_TIMEOUT_MS,
  )
  const problems = async (): Promise<string[]> => healthProblems(await clusterHealth(cluster, WAIT_MS))
  const admin = new Admin(cluster)
  await admin.createTopics([{ name: TOPIC, partitions: PARTITIONS }])
  await checkPlacement(admin, violations)

  const load = startLoad(cluster)
  await pause(loadMs)
  const lost = (await admin.describeQuorum()).leaderId
  networks.cut(
    lost,
    HOSTS.filter((id) => id !== lost),
    ['in', 'out'],
  )
  networks.cutClients(lost, ['in', 'out'])
  await hosts[lost - 1].destroy()
  const before = load.counts()
  console.log(`Lost host ${lost}, with the active controller, after ${total(before)} acknowledged records`)

  // One batch may have been acknowledged just before the cut, so each writer must get further than that.
  const hasResumed = (): boolean => load.counts().every((count, index) => count > before[index] + 100)
  await until('writes to every partition', WAIT_MS, () => hasResumed())
  await pause(loadMs)
  const gapMs = await load.stop()
  console.log(`Health: ${(await problems()).join(' ')}`)
  const readCount = await checkRecords(cluster, load.writers, violations)
  console.log(
    `${total(load.counts())} records acknowledged, ${readCount} read back; the longest wait was ${gapMs.toFixed(0)} ms`,
  )

  networks.heal()
  const returnMs = performance.now()
  await hosts[lost - 1].start()
  await until('a healthy cluster', WAIT_MS, async () => (await problems()).length === 0)
  console.log(
    `Healthy ${(performance.now() - returnMs).toFixed(0)} ms after host ${lost} started with an empty disk`,
  )
  await checkPlacement(admin, violations)
  return violations
}

// In namespaces of its own, the bridge, the firewall rules and the hosts' names touch nothing else on the machine.
if (!process.argv.includes('--isolated')) {
  const setup = 'mkdir -p /run/netns && mount -t tmpfs none /run/netns && exec "$@"'
  const script = [process.execPath, ...process.argv.slice(1), '--isolated']
  const { code, stderr } = tryExecuteSync(
    ['unshare', '--net', '--mount', 'sh', '-c', setup, 'sh', ...script],
    { stdio: 'inherit' },
  )
  if (stderr !== '') console.log(`Cannot create network namespaces: ${stderr}`)
  process.exit(code ?? 2)
}

const loadMs = 1_000 * numberArgument('seconds', 10)
const networks = new NodeNetworks(HOSTS.length)
const directory = temporaryDirectory('sluice-hosts-')
const hosts = HOSTS.map((id) => new Host(id, networks, directory.path))
const violations = await loseHost(hosts, networks, loadMs).catch((error: unknown) => {
  for (const { supervisor } of hosts) console.log(supervisor?.output().split('\n').slice(-40).join('\n'))
  return [String(error)]
})
await Promise.all(hosts.map((host) => host.destroy()))
networks.remove()
directory.remove()
conclude(violations, 'no acknowledged record was lost, duplicated or reordered')
