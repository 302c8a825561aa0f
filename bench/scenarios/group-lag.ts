/** Times `sluice group list` with the lag of many groups, each at its own offsets: `npm run bench -- group-lag`. */
import { Client } from '../../src/client/index.ts'
import { startBroker } from '../../test/cluster/support/broker-process.ts'
import { execute } from '../../test/support/processes.ts'
import { sluiceCommand } from '../../test/support/sluice.ts'
import { percentile } from '../support/percentile.ts'

const GROUP_COUNTS = [100, 1_000]
const PARTITIONS = 6
const RECORDS_PER_PARTITION = 1_100
const ROUNDS = 3

const broker = await startBroker()
const client = new Client({ bootstrap: broker.bootstrap })
const partitions = Array.from({ length: PARTITIONS }, (_, partition) => ({ topic: 'orders', partition }))

async function medianMs(words: string): Promise<string> {
  const timesMs: number[] = []
  for (let round = 0; round < ROUNDS; round++) {
    const startMs = performance.now()
    await execute(sluiceCommand(words, broker.bootstrap))
    timesMs.push(performance.now() - startMs)
  }
  return percentile(timesMs, 0.5).toFixed(0)
}

try {
  await client.admin.createTopics([{ name: 'orders', partitions: PARTITIONS }])
  const producer = client.producer()
  for (let sent = 0; sent < RECORDS_PER_PARTITION; sent++)
    await producer.send(
      'orders',
      partitions.map(({ partition }) => ({ partition, value: 'x'.repeat(200) })),
    )

  let groups = 0
  for (const count of GROUP_COUNTS) {
    for (; groups < count; groups++)
      await client.admin.alterGroupOffsets(
        `group-${groups}`,
        partitions.map((id) => ({ ...id, offset: groups })),
      )
    console.log(
      `${count} groups: group list ${await medianMs('group list')} ms, status ${await medianMs('status')} ms, topic list ${await medianMs('topic list')} ms`,
    )
  }
} finally {
  await client.close()
  await broker.close()
}
