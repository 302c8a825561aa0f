/** Sluice's coordinator responds as Kafka 4.3.1 did in `kafka.json`. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type BrokerProcess, startBroker } from '../../cluster/support/broker-process.ts'
import { RawConnection } from '../../cluster/support/raw-connection.ts'
import { awaitCoordinators } from '../scenarios.ts'
import recorded from './kafka.json' with { type: 'json' }
import { scenarioNames, settings, transcriptOf } from './scenarios.ts'

/** What the transcripts leave out of the comparison. */
function comparable(name: string, line: string): string {
  // AlterShareGroupOffsets raises the group epoch, which fences the partition leaders.
  const text = name === 'share-offsets' ? line.replace(/(epoch |groupEpoch=)\d+/, '$1N') : line
  return text.replace(/^(.*: FENCED_MEMBER_EPOCH|(m{37})? sends .*: INVALID_REQUEST).*/, '$1')
}

let broker: BrokerProcess
let raw: RawConnection
beforeAll(async () => {
  broker = await startBroker({ settings })
  raw = await RawConnection.open(broker.port)
  await awaitCoordinators(raw)
})
afterAll(async () => {
  raw.close()
  await broker.close()
})

it.each(scenarioNames.filter((name) => name.startsWith('share')))('%s', async (name) => {
  const lines = await transcriptOf(raw, name, 0)
  expect(lines.map((line) => comparable(name, line))).toEqual(
    recorded[name].map((line) => comparable(name, line)),
  )
})
