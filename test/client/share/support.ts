/** A simulated cluster with a share group on the numbered records of the topic `input`. */
import { input, startWith } from '../processing/support.ts'

export const QUEUE = { groupId: 'g', topics: [input], offsetReset: 'earliest' }

/** Without the broker's back-off, so that a test sees what the client does. */
export async function startQueue(options: Parameters<typeof startWith>[0]) {
  const queue = await startDefaultQueue(options)
  await queue.configure({ 'share.delivery.backoff.ms': 0 })
  return queue
}

export async function startDefaultQueue(options: Parameters<typeof startWith>[0]) {
  const test = await startWith(options)
  const { cluster, client } = test
  return {
    ...test,
    settled: (work) => cluster.settled(work),
    configure: (set) => cluster.settled(client.admin.alterConfigs([{ type: 'group', name: 'g', set }])),
    async lag(): Promise<number> {
      const offsets = await cluster.settled(client.admin.listShareGroupOffsets('g'))
      return offsets.reduce((sum, { lag }) => sum + lag, 0)
    },
  }
}

/** As `value#deliveryCount`. */
export function deliveries(records): string[] {
  return records.map(({ value, deliveryCount }) => `${value}#${deliveryCount}`)
}
