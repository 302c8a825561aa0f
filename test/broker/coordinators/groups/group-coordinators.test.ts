/** Which coordinators a broker has: one for each partition of the groups that it leads, whenever it comes to lead it. */
import { expect, it } from 'vitest'
import { GroupCoordinators } from '../../../../src/broker/coordinators/groups/group-coordinators.ts'
import { Coordinator } from '../../../../src/broker/coordinators/runtime/coordinator.ts'
import type { CoordinatorServices } from '../../../../src/broker/coordinators/runtime/coordinator-registry.ts'
import type { Partition } from '../../../../src/broker/partitions/partition.ts'
import { silentLog } from '../../../../src/runtime/log.ts'
import { cluster, withTopic } from '../../../coordination/metadata/support.ts'
import { ManagedWorld } from '../../../storage/support/managed-world.ts'
import { partitionOn, SETTINGS } from '../../support/partition.ts'

const image = withTopic(cluster(null, null), '__consumer_offsets')

interface Surroundings {
  /** Of the quorum, as far as this node knows. */
  readonly leaderId: number
  readonly isLeaseHeld: boolean
  readonly isFollowed: boolean
}

function groupsOn({ clock }: ManagedWorld, partition: Partition, around: Surroundings): GroupCoordinators {
  const services = {
    quorum: { image, status: { leaderId: around.leaderId } },
    controllerLease: { holds: () => around.isLeaseHeld },
    partitions: { byName: () => partition, surelyLeads: () => around.isFollowed },
    world: { clock, calendar: clock, log: silentLog },
    settings: { number: () => 600_000 },
  }
  return new GroupCoordinators(() => services as unknown as CoordinatorServices)
}

it.each([
  ['a member asks', (groups: GroupCoordinators) => groups.of('payments')],
  ['only all groups are listed', (groups: GroupCoordinators) => [...groups.all()][0]],
])('coordinates also where a cut had to end before this node could lead, when %s', async (_case, ask) => {
  const storage = new ManagedWorld()
  await storage.start()
  const { clock } = storage
  const follower = { leader: 2, leaderEpoch: 0, partitionEpoch: 0, replicas: [1, 2], isr: [1, 2] }
  const partition = partitionOn(storage, follower)
  const groups = groupsOn(storage, partition, { leaderId: 1, isLeaseHeld: true, isFollowed: true })

  const cuts: (() => void)[] = []
  const nowMs = (): number => clock.nowMs
  partition.cut(
    (_log, done) => cuts.push(done),
    nowMs,
    () => {},
  )
  const elected = { ...follower, leader: 1, leaderEpoch: 1, partitionEpoch: 1, isr: [1] }
  partition.assignmentChanged(elected, SETTINGS, clock.nowMs)
  groups.follow(image, [])
  expect(groups.of('payments')).toBe(16)

  for (const done of cuts) done()
  storage.settle()
  expect(partition.isLeader).toBe(true)
  expect(ask(groups)).toBeInstanceOf(Coordinator)
  groups.close()
})

const NOT_COORDINATOR = 16

it.each([
  ['it follows the controller', 1, true, false, 0],
  ['its replicas go on asking, and only the controller is gone', -1, false, true, 0],
  ['nobody leads the quorum that it knows of', -1, true, false, NOT_COORDINATOR],
  ['it was frozen, and may not know yet who leads now', 1, false, false, NOT_COORDINATOR],
])('vouches for offsets or not: %s', async (_case, leaderId, isLeaseHeld, isFollowed, expected) => {
  const storage = new ManagedWorld()
  await storage.start()
  const partition = partitionOn(storage, { replicas: [1, 2] })
  const groups = groupsOn(storage, partition, { leaderId, isLeaseHeld, isFollowed })
  groups.follow(image, [])
  storage.settle()
  const coordinator = groups.of('payments')
  if (typeof coordinator === 'number') throw new Error(`there is none: ${coordinator}`)
  const codes: number[] = []
  coordinator.whenCommitted((code) => codes.push(code))
  expect(codes).toEqual([expected])
  groups.close()
})
