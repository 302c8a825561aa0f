/**
 * Worker processes share one partition on three real brokers, while workers and brokers are killed. Every job must be
 * done, none may be delivered after a confirmed acceptance, and the group's lag must end at 0.
 *
 *   npm run faults -- job-queue --jobs 100000 --workers 20 --kills 40
 *
 * The kills are spread over the jobs. Every fourth hits a broker: in turn the partition's leader and the next node.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Client } from '../../../src/client/index.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { type Launched, launch } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'
import { conclude, isProgram, numberArgument, pause } from '../support/script.ts'

const WORKER = join(import.meta.dirname, '../support/job-worker.ts')
const NAME = 'jobs'
const TIMEOUT_MS = 120_000
const NODES = 3
const SETTINGS = { 'offsets.topic.num.partitions': '3', 'share.coordinator.state.topic.num.partitions': '3' }

export interface JobQueueOptions {
  readonly jobs: number
  readonly workers: number
  readonly kills: number
}

/** Replaces a worker that exits, as a supervisor would. */
function superviseWorkers(count: number, args: readonly string[], violations: string[]) {
  const children: Launched[] = []
  let isStopped = false
  const start = (index: number): void => {
    children[index] = launch([process.execPath, WORKER, ...args], { stdio: ['ignore', 'ignore', 'inherit'] })
    void children[index].exited.then(({ code }) => {
      if (code !== null && (code !== 0 || !isStopped))
        violations.push(`worker ${index} exited with code ${code}`)
      if (!isStopped) start(index)
    })
  }
  for (let index = 0; index < count; index++) start(index)
  return {
    kill: (index: number) => children[index % count].child.kill('SIGKILL'),
    async stop(signal: NodeJS.Signals): Promise<void> {
      isStopped = true
      await Promise.all(children.map((child) => child.kill(signal)))
    },
  }
}

function judge(ledger: string, jobs: number, report: (line: string) => void): string[] {
  const entries = ledger
    .trim()
    .split('\n')
    .map((line) => line.split(' '))
  const { done = [], accepted = [] } = Object.groupBy(entries, ([kind]) => kind)
  const acceptedAt = new Map(accepted.map(([, job, delivery]) => [job, Number(delivery)]))
  const finished = new Set(done.map(([, job]) => Number(job)))
  const lost = Array.from({ length: jobs }, (_, job) => job).filter((job) => !finished.has(job))
  const redelivered = done.filter(([, job, delivery]) => Number(delivery) > (acceptedAt.get(job) ?? Infinity))
  const deliveriesMax = done.reduce((max, [, , delivery]) => Math.max(max, Number(delivery)), 0)
  report(
    `${finished.size} jobs done, ${done.length - finished.size} repeats, at most ${deliveriesMax} deliveries`,
  )
  return [
    lost.length > 0 && `${lost.length} jobs were lost, such as job ${lost[0]}`,
    redelivered.length > 0 && `job ${redelivered[0][1]} was delivered after its confirmed acceptance`,
    accepted.length > acceptedAt.size && `${accepted.length - acceptedAt.size} jobs were accepted twice`,
  ].filter(Boolean)
}

async function enqueue(client: Client, jobs: number): Promise<void> {
  const set = { 'share.delivery.count.limit': 10, 'share.delivery.backoff.ms': 20 }
  await client.admin.createTopics([{ name: NAME, partitions: 1, replicationFactor: NODES }])
  await client.admin.alterConfigs([{ type: 'group', name: NAME, set }])
  await using producer = client.producer()
  for (let first = 0; first < jobs; first += 100)
    await producer.send(
      NAME,
      Array.from({ length: Math.min(100, jobs - first) }, (_, at) => ({ value: `${first + at}` })),
    )
}

export async function runJobQueue(
  { jobs, workers, kills }: JobQueueOptions,
  report: (line: string) => void,
): Promise<string[]> {
  await using cleanup = new AsyncDisposableStack()
  const directory = cleanup.adopt(mkdtempSync(join(tmpdir(), 'sluice-jobs-')), (path) =>
    rmSync(path, { recursive: true }),
  )
  const cluster = cleanup.adopt(await BrokerCluster.start({ nodes: NODES, settings: SETTINGS }), (one) =>
    one.close(),
  )
  const client = cleanup.use(new Client({ bootstrap: cluster.bootstrap, retryMs: TIMEOUT_MS }))
  await enqueue(client, jobs)
  const ledger = join(directory, 'ledger')
  writeFileSync(ledger, '')
  const violations: string[] = []
  const pool = superviseWorkers(workers, [cluster.bootstrap, NAME, ledger], violations)
  cleanup.defer(() => pool.stop('SIGKILL'))
  const startMs = performance.now()
  const lagFallsTo = (target: number): Promise<number> =>
    until(`a lag of ${target}`, TIMEOUT_MS, async () => {
      const lag = (await client.admin.listShareGroupOffsets(NAME))[0]?.lag ?? null
      return lag !== null && lag <= target ? lag : null
    })
  const partition = async () => (await client.admin.describeTopics([NAME]))[0].partitions[0]
  let restarted = Promise.resolve()
  for (let kill = 1; kill <= kills; kill++) {
    const lag = await lagFallsTo(Math.floor(jobs * (1 - kill / (kills + 1))))
    if (kill % 4 !== 1) {
      pool.kill(kill * 7)
      continue
    }
    await restarted
    const leader = await until('a full ISR', TIMEOUT_MS, async () => {
      const { leader, isr } = await partition()
      return isr.length === NODES ? leader : null
    })
    const node = kill % 8 === 1 ? leader : (leader % NODES) + 1
    await cluster.kill(node)
    report(`Killed broker ${node}${node === leader ? ', the leader,' : ''} at a lag of about ${lag}`)
    restarted = pause(500).then(() => cluster.startNode(node))
  }
  await Promise.all([lagFallsTo(0), restarted])
  report(`${workers} workers and ${kills} kills: ${((performance.now() - startMs) / 1_000).toFixed(1)} s`)
  await pool.stop('SIGTERM')
  return [...violations, ...judge(readFileSync(ledger, 'utf8'), jobs, report)]
}

if (isProgram(import.meta.url)) {
  const options = {
    jobs: numberArgument('jobs', 100_000),
    workers: numberArgument('workers', 20),
    kills: numberArgument('kills', 40),
  }
  conclude(await runJobQueue(options, console.log), 'no job was lost')
}
