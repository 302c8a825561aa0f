/** The election of the registry's leader, forwarding to it, and fencing, in virtual time. */
import { expect, it } from 'vitest'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { startVirtual } from '../virtual.ts'
import { avro } from './schemas.ts'

const register = (instance, name) => instance.call(`POST /subjects/${name}/versions`, avro(name))

it('takes over after the session timeout when the leader is killed', async () => {
  await using virtual = await startVirtual()
  const leader = await virtual.start(startRegistry)
  expect((await register(leader, 'a')).body.id).toBe(1)
  const follower = await virtual.start(startRegistry)
  expect((await register(follower, 'b')).body.id).toBe(2)
  leader.kill()
  expect((await register(follower, 'c')).body.id).toBe(3)
})
