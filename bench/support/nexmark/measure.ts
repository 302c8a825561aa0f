/** Measures a process that runs a query, from outside: its progress by its committed offsets, and its costs in Linux's /proc. */
import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from 'sluice/client'
import { cpuSeconds, memoryMiB } from '../../../test/support/process-usage.ts'
import { launch } from '../../../test/support/processes.ts'

const SAMPLE_INTERVAL_MS = 200
const RUN_MS_MAX = 600_000

/** Returns the sum of the group's offsets, and whether it has consumed its inputs and its repartition topics. */
async function progressOf({ admin }: Client, groupId: string, inputs: readonly string[]) {
  const committed = await admin.listGroupOffsets(groupId)
  const offsetOf = (name: string) => committed.find(({ topic }) => topic === name)?.offset ?? 0
  const repartitions = (await admin.listTopics()).filter(
    (name) => name.startsWith(`${groupId}-`) && name.endsWith('-repartition'),
  )
  const partitions = [...inputs, ...repartitions].map((topic) => ({ topic, partition: 0 }))
  const ends = await admin.listOffsets(partitions, 'latest')
  return {
    consumed: committed.reduce((sum, { offset }) => sum + offset, 0),
    // A repartition topic ends with a transaction's marker.
    isDone: ends.every(
      ({ topic, offset }) => offsetOf(topic) >= offset - Number(repartitions.includes(topic)),
    ),
  }
}

/** `warmCpuSeconds` is what the whole input would cost at the rate of its second half, without start-up and most compilation. */
export async function measure(
  client: Client,
  command: readonly string[],
  groupId: string,
  inputs: readonly string[],
) {
  const { child, isRunning, stderr, kill } = launch(command, { stdio: ['ignore', 'ignore', 'pipe'] })
  try {
    const samples = []
    for (const endMs = Date.now() + RUN_MS_MAX; !samples.at(-1)?.isDone; await sleep(SAMPLE_INTERVAL_MS)) {
      const progress = await progressOf(client, groupId, inputs)
      if (!isRunning() || Date.now() > endMs) throw new Error(`${groupId} did not finish: ${stderr()}`)
      // Only the first sample of a commit, whose CPU time includes the least uncommitted work.
      if (progress.isDone || progress.consumed !== samples.at(-1)?.consumed)
        samples.push({ ...progress, cpuSeconds: cpuSeconds(child.pid) })
    }
    const last = samples.at(-1)
    const half = samples.findLast(({ consumed }) => consumed <= last.consumed / 2)
    return {
      cpuSeconds: last.cpuSeconds,
      warmCpuSeconds: (last.cpuSeconds - half.cpuSeconds) / (1 - half.consumed / last.consumed),
      peakMiB: memoryMiB(child.pid, 'VmHWM'),
    }
  } finally {
    await kill('SIGTERM')
  }
}

/** The count and a hash of a topic's committed keys and values, in any order. Of a table, only each key's last value counts. */
export async function digestOf(client: Client, topic: string, isTable: boolean): Promise<string> {
  const [end] = await client.admin.listOffsets([{ topic, partition: 0 }], 'latest')
  await using consumer = client.consumer()
  consumer.assign([{ topic, partition: 0, offset: 0 }])
  const rows = new Map()
  while ((consumer.progress()[0]?.position ?? 0) < end.offset)
    for (const { records } of await consumer.poll({ timeoutMs: 100 }))
      for (const { key, value, offset } of records)
        rows.set(isTable ? String(key) : offset, `${key} ${value}`)
  const hash = createHash('sha256').update([...rows.values()].sort().join('\n'))
  return `${rows.size} results, ${hash.digest('hex').slice(0, 12)}`
}
