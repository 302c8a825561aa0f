/** Checks that partitions accept writes with acks=all, by writing to each until several in a row have succeeded. */
import type { History, WriteProbe } from '../history.ts'
import type { Simulation } from '../simulation.ts'
import { NumberedProducer } from './numbered-producer.ts'

const ACKNOWLEDGEMENTS = 3
const PAUSE_MS_MAX = 400
/** As in stock clients. A node that cannot work must send its clients away, instead of letting them wait this long. */
const REQUEST_TIMEOUT_MS = 30_000

/** Resolves when every probe has succeeded. Until then, its entry in the history has no end. */
export function probeWrites(
  simulation: Simulation,
  history: History,
  fault: string,
  partitions: readonly { readonly topic: string; readonly partition: number }[],
): Promise<unknown> {
  const probeOne = async ({ topic, partition }: (typeof partitions)[number]): Promise<void> => {
    const name = `probe-${topic}-${partition}`
    const { queue, random } = simulation
    const probe: WriteProbe = {
      fault,
      topic,
      partition,
      startMs: queue.nowMs,
      endMs: Number.POSITIVE_INFINITY,
    }
    history.writeProbes.push(probe)

    const client = simulation.client(name, { requestTimeoutMs: REQUEST_TIMEOUT_MS })
    const options = { name, topic, partition, acks: -1, idempotent: true, retries: 'enough' } as const
    const producer = new NumberedProducer(client, history, random.stream(name), {
      ...options,
      pauseMsMax: PAUSE_MS_MAX,
    })
    const acknowledged = () =>
      history.sends.filter(({ writer, outcome }) => writer === name && outcome === 'acknowledged')
    await producer.run(() => acknowledged().length >= ACKNOWLEDGEMENTS)
    probe.endMs = queue.nowMs
    await client.close()
  }
  return Promise.all(partitions.map(probeOne))
}
