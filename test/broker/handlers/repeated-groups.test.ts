/** A small request that repeats a group must not produce a huge response. */
import { expect, it } from 'vitest'
import { startSimulation } from '../../../src/embedded/testing.ts'
import { describeGroups } from '../../../src/protocol/messages/describe-groups.ts'
import { offsetFetch } from '../../../src/protocol/messages/offset-fetch.ts'

it('describes a repeated group once', async () => {
  await using cluster = await startSimulation({ seed: 1, nodes: 1 })
  const client = cluster.client()
  const names = ['g', 'h', 'g', 'g']
  const described = await cluster.settled(client.request(1, describeGroups, { groups: names }))
  expect(described.groups.map(({ groupId }) => groupId)).toEqual(['g', 'h'])
  const groups = names.map((groupId) => ({ groupId, topics: null }))
  const fetched = await cluster.settled(client.request(1, offsetFetch, { groups }))
  expect(fetched.groups.map(({ groupId }) => groupId)).toEqual(['g', 'h'])
})
