/** A simulated cluster with an admin client whose calls run the simulation until they settle. */
import { onTestFinished } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startSimulation } from '../../../src/embedded/testing.ts'

const ONE_PARTITION_EACH = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'group.initial.rebalance.delay.ms': 0,
}

export async function startAdmin({ configs = {}, ...options } = {}) {
  const world = await startSimulation({ configs: { ...ONE_PARTITION_EACH, ...configs }, ...options })
  onTestFinished(() => world.close())
  const cluster = world.client('admin', { clientId: 'test' })
  const client = new Client(cluster)
  const admin = new Proxy(client.admin, {
    get:
      (target, method) =>
      (...args) =>
        world.settled(target[method](...args)),
  })
  return { world, cluster, client, admin, settled: (work) => world.settled(work) }
}

export const at = (partition, topic = 't') => ({ topic, partition })
