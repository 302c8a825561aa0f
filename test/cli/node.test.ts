/** `sluice node drain` with a dead or unknown broker and after an interruption, and `sluice node remove`. */
import { describe, expect, it } from 'vitest'
import { brokerRemoval } from '../../src/cli/cluster/broker-removal.ts'
import { describeBrokers, isCordoned, quorumOf } from '../../src/client/admin/cluster/cluster.ts'
import { awaitDrained, removeNode } from '../../src/client/admin/cluster/node-changes.ts'
import { describePartitions } from '../../src/client/admin/topics.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { capturingTerminal, sluiceIn, streamOf } from './simulated-terminal.ts'

it('reassigns the replicas of a dead broker, with a throttle', async () => {
  const topics = [{ name: 'orders', replicationFactor: 2 }]
  await using world = await startSimulation({ nodes: 3, topics, records: { orders: ['a'] } })
  const placed = async () => (await world.settled(describePartitions(world.client(), 'orders')))[0]
  const dead = (await placed())?.replicaNodes[0] ?? 0
  await world.kill(dead)
  await world.advance('10s')
  const { errors, exitCode } = await sluiceIn(world, `node drain ${dead} --execute --throttle 50M`)
  expect(errors).toContain('Reassigned')
  expect(exitCode).toBe(0)
  expect((await placed())?.replicaNodes).not.toContain(dead)
})

it('rejects an unknown broker, even without --execute', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const { output, errors, exitCode } = await sluiceIn(world, 'node drain 7')
  expect([output, errors, exitCode]).toEqual(['', 'sluice: broker 7 is not registered\n', 3])
})

it('waits for the reassignments of an interrupted drain when it is repeated', async () => {
  await using world = await startSimulation({ nodes: 3, topics: [{ name: 'a', replicationFactor: 1 }] })
  await sluiceIn(world, 'partition reassign a --to 1 --exactly --execute')
  await sluiceIn(world, 'produce a', streamOf(`${'x'.repeat(100_000)}\n`.repeat(50)))
  await sluiceIn(world, 'node drain 1 --execute --throttle 200K --no-wait')
  const replicas = async () => JSON.parse((await sluiceIn(world, 'topic list -o json')).output)[0].replicas
  expect(await replicas()).toBe(2)

  expect((await sluiceIn(world, 'node drain 1 --execute')).exitCode).toBe(0)
  expect(await replicas()).toBe(1)
})

it('fails if the broker keeps a replica', async () => {
  await using world = await startSimulation({ nodes: 2, topics: [{ name: 'a', replicationFactor: 1 }] })
  await sluiceIn(world, 'partition reassign a --to 1 --exactly --execute')
  expect(await world.settled(awaitDrained(world.client(), 2))).toBe(true)
  expect(await world.settled(awaitDrained(world.client(), 1))).toBe(false)
})

describe('node remove', () => {
  const brokersOf = async (world) =>
    (await world.settled(describeBrokers(world.client()))).map(({ brokerId }) => brokerId).sort()

  it('refuses a running node, which stays cordoned and a voter', async () => {
    await using world = await startSimulation({ nodes: 3 })
    await sluiceIn(world, 'node drain 3 --execute')
    expect((await sluiceIn(world, 'node remove 3 --dry-run')).output).toMatch(/^Would remove node 3/)
    expect(await sluiceIn(world, 'node remove 3 --execute')).toMatchObject({
      output: '',
      errors: expect.stringContaining('node 3 is still running, and would register again; stop it first'),
      exitCode: 1,
    })
    expect(await world.settled(isCordoned(world.client(), 3))).toBe(true)
    expect((await world.settled(quorumOf(world.client()))).quorum.currentVoters).toHaveLength(3)
  })

  it.each(['a follower', 'the controller'])('removes %s right after it was killed', async (role) => {
    await using world = await startSimulation({ nodes: 3 })
    const { leaderId } = (await world.settled(quorumOf(world.client()))).quorum
    const node = role === 'the controller' ? leaderId : (leaderId % 3) + 1
    await world.kill(node)
    expect(await sluiceIn(world, `node remove ${node} --execute`)).toMatchObject({
      errors: expect.stringMatching(
        /^Warning: the quorum shrinks to 2 voters, and survives the loss of 0 instead of 1;.*\n$/,
      ),
      exitCode: 0,
    })
    expect(await brokersOf(world)).toEqual([1, 2, 3].filter((id) => id !== node))
  })

  it("removes a stopped node although the controller's clock has since jumped back", async () => {
    await using world = await startSimulation({ nodes: 3 })
    const client = world.client()
    const node = ((await world.settled(quorumOf(client))).quorum.leaderId % 3) + 1
    await world.kill(node)
    const request = client.request.bind(client)
    client.request = async (...call) => {
      const response = await request(...call)
      const voter = response.topics?.[0]?.partitions?.[0]?.currentVoters?.find(
        ({ replicaId }) => replicaId === node,
      )
      if (voter !== undefined) voter.lastFetchTimestamp += 3_600_000n
      return response
    }
    expect(await world.settled(removeNode(client, node))).toBe('removed')
  })

  it.each(['cut off', 'stopped'])(
    'gives no replicas to a node that was %s and returns, until its cordon is lifted',
    async (how) => {
      await using world = await startSimulation({ nodes: 4 })
      const client = world.client()
      const holdsReplicasOf = async (topic) => {
        await sluiceIn(world, `topic create ${topic} -p 8 -r 3`)
        const partitions = await world.settled(describePartitions(client, topic))
        return partitions.some(({ replicaNodes }) => replicaNodes.includes(4))
      }
      if (how === 'stopped') await world.kill(4)
      else await world.partition([4], [1, 2, 3])
      await world.advance('10s')
      expect(await sluiceIn(world, 'node remove 4 --execute')).toMatchObject({ exitCode: 0 })

      if (how === 'stopped') await world.restart(4)
      else await world.heal()
      await world.advance('10s')
      expect(await brokersOf(world)).toEqual([1, 2, 3, 4])
      expect(await holdsReplicasOf('before')).toBe(false)

      expect(await sluiceIn(world, 'node drain 4 --undo')).toMatchObject({ exitCode: 0 })
      await world.advance('2s')
      expect(await holdsReplicasOf('after')).toBe(true)
    },
  )

  it('lets a host unregister a broker that has died but is not fenced yet', async () => {
    await using world = await startSimulation({ nodes: 3 })
    const client = world.client()
    const node = ((await world.settled(quorumOf(client))).quorum.leaderId % 3) + 1
    const { terminal } = capturingTerminal([], {})
    const removal = brokerRemoval({ terminal, world: client.world }, `node-${(node % 3) + 1}:9092`)
    await expect(world.settled(removal.unregister(node))).rejects.toThrow('still running')

    // Behind a broken link, the controller sees no closed connection.
    await world.partition(
      [node],
      world.nodes.filter((id) => id !== node),
    )
    await world.kill(node)
    await world.settled(removal.unregister(node))
    expect(await brokersOf(world)).not.toContain(node)
  })
})
