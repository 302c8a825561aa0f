/** The retries of a group coordinator's changes to share state. */
import { setImmediate } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { SharePersister } from '../../../../src/broker/coordinators/share/persister.ts'
import { unchangedPartition } from '../../../../src/coordination/metadata/partitions/unchanged-partition.ts'
import { errorResult } from '../../../../src/coordination/share/coordinator/decide.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { applied, cluster, withTopic } from '../../../coordination/metadata/support.ts'
import { TestClock } from '../../../storage/support/world.ts'

it('stops repeating a deletion once the group has another coordinator', async () => {
  const clock = new TestClock()
  const onFirst = { assignments: [[1, 2]] }
  const image = withTopic(
    withTopic(cluster(null, null), '__consumer_offsets', onFirst),
    '__share_group_state',
    onFirst,
  )
  const services = { world: { clock }, quorum: { image }, config: { nodeId: 1 } }
  let attempts = 0
  const submit = async () => errorResult(++attempts <= 2 ? errorCode.COORDINATOR_LOAD_IN_PROGRESS : 0)
  const persister = new SharePersister(() => services, submit, expect.unreachable)

  const deletion = persister.delete('g', [{ topicId: 't', partition: 0, stateEpoch: 2 }])
  await setImmediate()
  clock.advance(1_000)
  await setImmediate()
  expect(attempts).toBe(2)

  const value = { ...unchangedPartition(image.topicIds.get('__consumer_offsets'), 0), leader: 2 }
  services.quorum.image = applied(image, [{ type: 'PartitionChangeRecord', value }])
  clock.advance(1_000)
  expect(await deletion).toMatchObject([{ errorCode: errorCode.COORDINATOR_NOT_AVAILABLE }])
  expect(attempts).toBe(2)
})
