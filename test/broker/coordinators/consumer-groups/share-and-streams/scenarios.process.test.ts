/** Sluice's coordinator responds as Kafka 4.3.1 did in `kafka.json`. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type BrokerProcess, startBroker } from '../../../../cluster/support/broker-process.ts'
import { RawConnection } from '../../../../cluster/support/raw-connection.ts'
import { awaitCoordinators } from '../scenarios.ts'
import recorded from './kafka.json' with { type: 'json' }
import { scenarioNames, settings, transcriptOf } from './scenarios.ts'

/** Removes the deliberate differences from a line. */
function comparable(name: string, line: string): string {
  let text = line
    // Only the wording differs.
    .replace(/^(.*: FENCED_MEMBER_EPOCH|(m{37})? sends .*: INVALID_REQUEST).*/, '$1')
    .replace('G-fixed, G-by-key', 'G-by-key, G-fixed')
    .replace('{G=4, G-late=3}', '{G-late=3, G=4}')
    // The endpoint epoch is a hash, so other heartbeats get the endpoints again. Joins always do.
    .replace(/ endpointInformationEpoch=\d+/, '')
    .replace(
      line.includes(' joins ') ? ' partitionsByUserEndpoint=[]' : / partitionsByUserEndpoint=.*(?=}$)/,
      '',
    )
  // AlterShareGroupOffsets raises the group epoch, which fences the partition leaders.
  if (name === 'share-offsets') text = text.replace(/(epoch |groupEpoch=)\d+/, '$1N')
  // A member that reports other tasks than it has gets its tasks again.
  if (line.startsWith('a sends {memberEpoch=2 activeTasks=[]')) text = text.replace(/ status=.*/, '')
  return text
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

it.each(scenarioNames)('%s', async (name) => {
  const lines = await transcriptOf(raw, name, 0)
  expect(lines.map((line) => comparable(name, line))).toEqual(
    recorded[name].map((line) => comparable(name, line)),
  )
})
