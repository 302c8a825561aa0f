/** Captures one transaction of a million rows, and freezes the broker on the way. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../../../src/client/index.ts'
import { BrokerCluster } from '../../../cluster/support/broker-cluster.ts'
import { captureConfig } from '../../../integration/connectors/cdc-support.ts'
import { spawnWorker } from '../../../services/connect/support.ts'
import { memoryMiB } from '../../../support/process-usage.ts'
import { eventually } from '../../../support/wait.ts'

const ROWS = 1_000_000
const FREEZE_MS = 20_000
const GROWTH_MIB_MAX = 100

export async function checkMemory(postgres): Promise<void> {
  await using cleanup = new AsyncDisposableStack()
  const cluster = cleanup.adopt(await BrokerCluster.start({ nodes: 1 }), (started) => started.close())
  const worker = cleanup.use(await spawnWorker([cluster.bootstrap]))
  const client = cleanup.use(new Client({ bootstrap: cluster.bootstrap }))
  const peakMib = () => memoryMiB(worker.child.pid, 'VmHWM')
  const arrived = (rows: number) =>
    eventually(async () => {
      const ends = await client.admin
        .listOffsets([{ topic: 'big.public.rows', partition: 0 }], 'latest')
        .catch(() => [])
      return ends[0]?.offset >= rows || void (await sleep(200))
    }, 600_000)

  await postgres.sql('CREATE TABLE rows (id int PRIMARY KEY, note text)')
  const bare = { 'value.converter': 'JsonConverter', 'value.converter.schemas.enable': 'false' }
  await worker.create('big', captureConfig(postgres, 'big', bare))
  await eventually(
    async () => (await postgres.sql("SELECT FROM pg_stat_replication WHERE state = 'streaming'")).length,
  )
  await postgres.sql(`INSERT INTO rows SELECT n, repeat(md5(n::text), 6) FROM generate_series(1, ${ROWS}) n`)

  await arrived(ROWS / 5)
  const earlyMib = peakMib()
  cluster.signal(1, 'SIGSTOP')
  await sleep(FREEZE_MS)
  const frozenMib = peakMib()
  cluster.signal(1, 'SIGCONT')
  await arrived(ROWS)
  console.log(
    `The worker's peak: ${earlyMib} MiB after a fifth, ${frozenMib} MiB behind the frozen broker, ${peakMib()} MiB at the end`,
  )
  assert(peakMib() - earlyMib < GROWTH_MIB_MAX, 'The memory grows with the transaction')
}
