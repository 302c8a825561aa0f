/** A broker runs one group coordinator for each offsets partition that it leads. */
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
  /** The quorum leader that this node knows. */
  readonly leaderId: number
  readonly isLeaseHeld: boolean
  readonly isFollowed: boolean
}

function groupsOn({ clock }: ManagedWorld, partition: Partition, around: Surroundings): GroupCoordinators {
  const services = {
    config: { nodeId: 1 },
    quorum: { image, status: { leaderId: around.leaderId } },
    controllerLease: { holds: () => around.isLeaseHeld },
    partitions: { byName: () => partition, isConfirmedLeader: () => around.isFollowed },
    world: { clock, calendar: clock, log: silentLog },
    settings: {
      boolean: () => true,
      number: () => 600_000,
      text: () => null,
      list: () => [],
      isConfigured: () => false,
    },
  }
  return new GroupCoordinators(() => services as unknown as CoordinatorServices)
}

it.each([
  ['a member sends a request', (groups: GroupCoordinators) => groups.of('payments')],
  ['a client lists the groups', (groups: GroupCoordinators) => [...groups.all()][0]],
])('starts a coordinator whose leadership waited for a truncation, when %s', async (_case, ask) => {
  const storage = await ManagedWorld.started()
  const { clock } = storage
  const follower = { leader: 2, leaderEpoch: 0, partitionEpoch: 0, replicas: [1, 2], isr: [1, 2] }
  const partition = partitionOn(storage, follower)
  const groups = groupsOn(storage, partition, { leaderId: 1, isLeaseHeld: true, isFollowed: true })

  const cuts: (() => void)[] = []
  const nowMs = (): number => clock.nowMs
  partition.truncate(
    0,
    (_log, done) => cuts.push(done),
    nowMs,
    () => {},
  )
  const elected = { ...follower, leader: 1, leaderEpoch: 1, partitionEpoch: 1, isr: [1] }
  partition.onAssignmentChanged(elected, SETTINGS, clock.nowMs)
  groups.follow(image, [])
  expect(groups.of('payments')).toBe(16)

  // The truncation starts once the synced epoch is stored.
  storage.settle()
  expect(cuts).toHaveLength(1)
  for (const done of cuts) done()
  storage.settle()
  expect(partition.isLeader).toBe(true)
  expect(ask(groups)).toBeInstanceOf(Coordinator)
  groups.close()
})

const LOAD_IN_PROGRESS = 14

it.each([
  ['it is in contact with the controller', 1, true, false, 0],
  ['its followers keep fetching and only the controller is gone', -1, false, true, 0],
  ['it knows no quorum leader', -1, true, false, LOAD_IN_PROGRESS],
  ['it was frozen and may have missed a leader change', 1, false, false, LOAD_IN_PROGRESS],
])(
  'confirms offsets only if it cannot have been deposed: %s',
  async (_case, leaderId, isLeaseHeld, isFollowed, expected) => {
    const storage = await ManagedWorld.started()
    const partition = partitionOn(storage, { replicas: [1, 2] })
    const groups = groupsOn(storage, partition, { leaderId, isLeaseHeld, isFollowed })
    groups.follow(image, [])
    storage.settle()
    const coordinator = groups.of('payments')
    if (typeof coordinator === 'number') throw new Error(`no coordinator: ${coordinator}`)
    const codes: number[] = []
    coordinator.whenCommitted((code) => codes.push(code))
    expect(codes).toEqual([expected])
    groups.close()
  },
)
