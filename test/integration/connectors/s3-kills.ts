/** The S3 sink in a worker that is killed. */
import { expect, it, onTestFinished } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { spawnWorker } from '../../services/connect/support.ts'
import { eventually } from '../../support/wait.ts'

import { JSON_FORMAT, range, readObjects } from './s3-suite.ts'

export function s3KillCases(server) {
  it('stores each record once while a worker that rotates by the clock is killed', async () => {
    await using cluster = await startCluster({
      topics: [{ name: 'clicks', partitions: 3 }],
      configs: { 'group.min.session.timeout.ms': 1000 },
    })
    const { brokers } = cluster.clientOptions()
    const configs = {
      'session.timeout.ms': 1500,
      'consumer.session.timeout.ms': 1500,
      'consumer.heartbeat.interval.ms': 200,
    }
    let worker = await spawnWorker(brokers, configs)
    onTestFinished(() => worker[Symbol.asyncDispose]())
    await worker.create('lake', {
      ...server().config,
      ...JSON_FORMAT,
      'connector.class': 'S3Sink',
      topics: 'clicks',
      'key.converter.schemas.enable': false,
      'value.converter.schemas.enable': false,
      'flush.size': 1_000_000,
      'rotate.schedule.interval.ms': 100,
      'partitioner.class': 'io.confluent.connect.storage.partitioner.TimeBasedPartitioner',
      'partition.duration.ms': 1000,
      'path.format': 'HH/mm/ss',
    })
    await using client = new Client({ bootstrap: cluster.bootstrap })
    const producer = client.producer()
    let count = 0
    for (let kills = 0; kills < 3; kills++) {
      const before = (await server().list('topics/clicks/')).length
      // A kill right after an upload tends to precede its commit.
      await eventually(async () => {
        await Promise.all(
          range(count, count + 30).map((n) =>
            producer.send('clicks', { key: `${n}`, value: JSON.stringify({ n }) }),
          ),
        )
        count += 30
        return (await server().list('topics/clicks/')).length > before
      }).catch(async () => expect.fail(JSON.stringify(await worker.status('lake'))))
      await worker[Symbol.asyncDispose]()
      worker = await spawnWorker(brokers, configs)
    }
    const stored = async () => Object.values(await readObjects(server(), 'clicks')).flat()
    await eventually(async () => new Set(await stored()).size === count)
    expect((await stored()).sort((a, b) => a - b)).toEqual(range(0, count))
  }, 120_000)
}
