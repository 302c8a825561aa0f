/** Opens the three stores of a distributed or a standalone worker. */

import type { Client } from '../../../client/index.ts'
import { reportedElsewhere } from '../../../common/errors.ts'
import type { Resources } from '../../../common/resources.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { type CompactedTopic, whenReachable } from '../../common/compacted-topic.ts'
import { FencedWriter } from '../../common/fenced-writer.ts'
import { checkPositionTopic } from '../../common/position-topic.ts'
import type { TopicReader } from '../../common/topic-reader.ts'
import type { WorkerConfig } from '../config/worker-config.ts'
import type { Stores } from '../runtime/worker-context.ts'
import { ConfigState } from './config-state.ts'
import { OffsetState } from './offset-state.ts'
import { type Apply, fileLog, memoryLog, readTopic, topicLog } from './state-log.ts'
import { StatusState } from './status-state.ts'

const START_TIMEOUT_MS = 60_000
const WRITE_TIMEOUT_MS = 30_000

export interface OpenStores extends Stores {
  readonly failures: readonly Promise<never>[]
}

export async function openStandaloneStores(offsetFile: string): Promise<OpenStores> {
  const configs = new ConfigState()
  const offsets = new OffsetState()
  const statuses = new StatusState()

  let queue: Promise<unknown> = Promise.resolve()
  return {
    configs,
    offsets,
    statuses,
    configLog: {
      catchUp: async () => {},
      write(_term, decide) {
        const written = queue.then(async () => (await decide()).forEach(configs.apply))
        queue = reportedElsewhere(written)
        return written
      },
    },
    offsetLog: await fileLog(offsetFile, offsets.apply),
    statusLog: memoryLog(statuses.apply),
    failures: [],
  }
}

export async function openDistributedStores(
  { client, clock, config, log }: { client: Client; clock: Clock; config: WorkerConfig; log: Log },
  resources: Resources,
): Promise<OpenStores> {
  const configs = new ConfigState()
  const offsets = new OffsetState()
  const statuses = new StatusState()

  const read = async (topic: CompactedTopic, apply: Apply): Promise<TopicReader> =>
    resources.add(
      await whenReachable(() => readTopic(client, clock, topic, apply, log), START_TIMEOUT_MS, clock, log),
    )
  const configReader = await read(config.configTopic, configs.apply)
  const offsetReader = await read(config.offsetTopic, offsets.apply)
  const statusReader = await read(config.statusTopic, statuses.apply)
  const readers = [configReader, offsetReader, statusReader]
  await Promise.all(readers.map((reader) => reader.catchUp(timeoutSignal(clock, START_TIMEOUT_MS))))
  await checkPositionTopic(client, config.offsetTopic.name, log)

  const target = { topic: config.configTopic.name, transactionalId: `connect-cluster-${config.groupId}` }
  const writer = resources.add(new FencedWriter(client, configReader, target))
  return {
    configs,
    offsets,
    statuses,
    configLog: {
      catchUp: (deadline) => configReader.catchUp(deadline),
      write: (term, decide) =>
        writer.write(term, timeoutSignal(clock, WRITE_TIMEOUT_MS), async () => ({
          records: await decide(),
          result: undefined,
        })),
    },
    offsetLog: topicLog(client, config.offsetTopic.name, offsetReader),
    statusLog: topicLog(client, config.statusTopic.name, statusReader),
    failures: readers.map(({ failure }) => failure),
  }
}
