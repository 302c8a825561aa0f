/** Times whole commands on three nodes with 100 topics of 100 partitions, as the median of three: `npm run bench -- cli`. */
import assert from 'node:assert/strict'
import { BrokerCluster } from '../../test/cluster/support/broker-cluster.ts'
import { tryExecute } from '../../test/support/processes.ts'
import { sluiceCommand } from '../../test/support/sluice.ts'

const cluster = await BrokerCluster.start({ nodes: 3 })

/** `doctor` exits with 2, because this cluster has findings. */
async function time(words: string): Promise<number> {
  const startMs = performance.now()
  const { code, output } = await tryExecute(sluiceCommand(words, cluster.bootstrap))
  assert.ok(code === 0 || code === 2, output)
  return Math.round(performance.now() - startMs)
}

async function report(partitions: number, commands = ['topic list', 'doctor']): Promise<void> {
  for (const words of commands) {
    const times = [await time(words), await time(words), await time(words)].sort((a, b) => a - b)
    console.log(`${words}, ${partitions} partitions: ${times[1]} ms (${times[0]} to ${times[2]})`)
  }
}

try {
  await report(0)

  await time('topic create counted -p 1000 -r 3')
  await time('perf produce counted --records 200000 --record-size 100')
  for (let group = 0; group < 10; group++)
    await time(`group reset group-${group} -t counted --to earliest --execute`)
  await report(1_000, [
    'topic describe counted',
    'topic delete counted --dry-run',
    'topic alter counted --set retention.ms=7 --dry-run',
  ])
  await time('topic delete counted --execute')

  for (let topic = 0; topic < 100; topic++) await time(`topic create topic-${topic} -p 100 -r 3`)
  await report(10_000)
} finally {
  await cluster.close()
}
