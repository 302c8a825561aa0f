/** The election of the registry's leader, forwarding to it, fencing, and outages of the brokers, in virtual time. */

import { describe, expect, it } from 'vitest'
import { FencedWriter } from '../../../src/services/common/fenced-writer.ts'
import { mapRegistryError } from '../../../src/services/registry/errors.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { startVirtual } from '../virtual.ts'
import { avro } from './schemas.ts'

const register = async (instance, name) =>
  (await instance.call(`POST /subjects/${name}/versions`, avro(name))).body
const leads = async (instance) =>
  /^sluice_registry_leader 1$/m.test((await instance.call('GET /metrics')).text)

/** The first instance leads, and has stored id 1. Its URL sorts last, so only its seniority keeps it the leader. */
async function startPair(virtual, configs = {}) {
  const leader = await virtual.start(startRegistry, configs, 'z-leader')
  await register(leader, 'a')
  const follower = await virtual.start(startRegistry, configs, 'follower')
  await virtual.until(() => follower.logs.includes(`info: The leader is ${leader.url}`))
  return { leader, follower }
}

async function elapsedMs(virtual, work) {
  const startMs = virtual.clock.monotonicMs()
  await work()
  return virtual.clock.monotonicMs() - startMs
}

describe('the leader', () => {
  it('stays when another instance joins, and executes what that forwards', async () => {
    await using virtual = await startVirtual()
    const { leader, follower } = await startPair(virtual)
    expect([await leads(leader), await leads(follower)]).toEqual([true, false])
    expect((await register(follower, 'b')).id).toBe(2)
    expect(await follower.call('DELETE /subjects/none')).toMatchObject({
      status: 404,
      body: { error_code: 40401 },
    })
    expect((await leader.call('GET /metrics')).text).toContain('route="/subjects/:subject",status="404"} 1')
  })

  it('writes after its transactional id has expired', async () => {
    const configs = {
      'transactional.id.expiration.ms': 2_000,
      'transaction.remove.expired.transaction.cleanup.interval.ms': 500,
    }
    await using virtual = await startVirtual({ configs })
    const leader = await virtual.start(startRegistry, {})
    await register(leader, 'a')
    await virtual.cluster.advance(4_000)
    expect((await register(leader, 'b')).id).toBe(2)
  })

  it('is replaced after the session timeout when it is killed, and a write waits for that', async () => {
    await using virtual = await startVirtual()
    const { leader, follower } = await startPair(virtual)
    leader.kill()
    const ms = await elapsedMs(virtual, async () => expect((await register(follower, 'b')).id).toBe(2))
    expect([ms > 5_000, ms < 7_000]).toEqual([true, true])

    const restarted = await virtual.start(startRegistry, {}, leader.host)
    expect([(await register(restarted, 'c')).id, await leads(follower)]).toEqual([3, true])
  })

  it('finishes its write and hands over at once when it stops', async () => {
    await using virtual = await startVirtual()
    const { leader, follower } = await startPair(virtual)
    const delay = virtual.cluster.delay('EndTxn', { ms: 500, times: 1 })
    const pending = register(leader, 'b')
    await virtual.until(() => delay.count === 1)
    await leader.close()
    expect((await pending).id).toBe(2)
    expect(
      await elapsedMs(virtual, async () => expect((await register(follower, 'c')).id).toBe(3)),
    ).toBeLessThan(1_500)
  })

  it('commits no stale id after a pause in the middle of a write', async () => {
    await using virtual = await startVirtual()
    const { leader, follower } = await startPair(virtual)
    const delay = virtual.cluster.delay('Produce', { ms: 200, times: 1 })
    const stale = register(leader, 'stale')
    await virtual.until(() => delay.count === 1)
    leader.freeze(10_000)

    await virtual.until(() => leads(follower))
    expect((await register(follower, 'fresh')).id).toBe(2)
    expect((await stale).error_code).toBe(50001)
    await virtual.until(async () => !(await leads(leader)))
    expect((await register(leader, 'stale')).id).toBe(3)
    expect((await leader.call('GET /schemas/ids/2/subjects')).body).toEqual(['fresh'])
  })

  it('reads what its predecessor committed before it decides', async () => {
    await using virtual = await startVirtual()
    const { leader, follower } = await startPair(virtual)
    virtual.cluster.delay('Fetch', { ms: 9_000 })
    await virtual.pass(1_000)
    const unconfirmed = register(leader, 'b').catch(() => 'reset')
    await virtual.pass(1_500)
    leader.kill()
    expect(await unconfirmed).toBe('reset')

    await virtual.until(async () => (await register(follower, 'c')).id !== undefined)
    expect((await follower.call('GET /schemas')).body.map(({ id, subject }) => subject + id)).toEqual([
      'a1',
      'b2',
      'c3',
    ])
  })
})

describe('a write', () => {
  it('fails with 50004 while no instance is eligible, but a repeat needs no leader', async () => {
    await using virtual = await startVirtual()
    const leader = await virtual.start(startRegistry)
    await register(leader, 'a')
    await leader.close()
    const alone = await virtual.start(startRegistry, {
      'master.eligibility': false,
      'kafkastore.timeout.ms': 2_000,
    })

    expect(await register(alone, 'b')).toEqual({
      error_code: 50004,
      message: 'There is no leader: no instance is eligible.',
    })
    expect((await register(alone, 'a')).id).toBe(1)
  })

  it('fails with 50003 if the leader cannot be reached, or does not confirm it', async () => {
    await using virtual = await startVirtual()
    const { leader, follower } = await startPair(virtual)
    follower.cutOff(leader.host)
    expect(await register(follower, 'b')).toEqual({
      error_code: 50003,
      message: `Cannot reach the leader at ${leader.url}. Check its host.name.`,
    })

    virtual.heal()
    const delay = virtual.cluster.delay('EndTxn', { ms: 500, times: 1 })
    const pending = register(follower, 'c')
    await virtual.until(() => delay.count === 1)
    leader.kill()
    expect(await pending).toMatchObject({
      error_code: 50003,
      message: expect.stringContaining('did not confirm'),
    })
  })

  it('is not forwarded twice', async () => {
    await using virtual = await startVirtual()
    const { follower } = await startPair(virtual)
    const { body } = await follower.call('PUT /mode', { mode: 'READONLY' }, { 'x-sluice-forwarded': 'true' })
    expect(body).toEqual({ error_code: 50004, message: 'This instance is not the leader.' })
  })

  it('can be repeated after a commit whose outcome was unknown, and gets one id', async () => {
    await using virtual = await startVirtual()
    const leader = await virtual.start(startRegistry)
    virtual.cluster.fail('EndTxn', { code: 'INVALID_TXN_STATE', executed: true, times: 1 })
    expect((await register(leader, 'a')).error_code).toBe(50001)
    expect([(await register(leader, 'b')).id, (await register(leader, 'a')).id]).toEqual([2, 1])
  })

  it('gets 429 behind 1,000 others, and not after those have ended', async () => {
    const writer = new FencedWriter(null, null, {})
    const write = () =>
      writer.write(new AbortController().signal, AbortSignal.abort(new DOMException('late', 'TimeoutError')))
    const codeOf = (error) => mapRegistryError(error).errorCode
    const codes = await Promise.all(Array.from({ length: 1_001 }, () => write().catch(codeOf)))
    expect(codes).toEqual([...Array(1_000).fill(50002), 42901])
    expect(await write().catch(codeOf)).toBe(50002)
  })
})

describe('a read', () => {
  it('waits for the writes that another instance has acknowledged, except for a known id', async () => {
    await using virtual = await startVirtual()
    const { leader, follower } = await startPair(virtual)
    const lagging = async (write, request) => {
      follower.cutOff('brokers')
      await write()
      const pending = follower.call(request)
      await virtual.pass(500)
      virtual.heal()
      return (await pending).body
    }

    expect(await lagging(() => register(leader, 'b'), 'GET /subjects')).toEqual(['a', 'b'])
    expect(await lagging(() => register(leader, 'c'), 'GET /schemas/ids/3')).toMatchObject({ subject: 'c' })
    follower.cutOff('brokers')
    expect(await elapsedMs(virtual, () => follower.call('GET /schemas/ids/1'))).toBeLessThan(100)
  })

  it('sees what the same instance has just deleted through the leader', async () => {
    await using virtual = await startVirtual()
    const { leader, follower } = await startPair(virtual)
    await leader.call('DELETE /subjects/a')
    const delay = virtual.cluster.delay('EndTxn', { ms: 200, times: 1 })
    const deleted = follower.call('DELETE /subjects/a?permanent=true')
    await virtual.until(() => delay.count === 1)
    follower.cutOff('brokers')
    const found = deleted.then(() => follower.call('GET /schemas/ids/1'))
    await virtual.pass(700)
    virtual.heal()
    expect((await found).body.error_code).toBe(40403)
  })

  it('waits only once while the brokers are down, and calls no id unknown until they are back', async () => {
    await using virtual = await startVirtual()
    const registry = await virtual.start(startRegistry, { 'kafkastore.timeout.ms': 1_500 })
    await register(registry, 'a')
    await virtual.cluster.kill(1)

    const read = async () => expect((await registry.call('GET /subjects')).body).toEqual(['a'])
    expect([await elapsedMs(virtual, read), await elapsedMs(virtual, read)].map((ms) => ms >= 1_000)).toEqual(
      [true, false],
    )
    expect((await register(registry, 'a')).id).toBe(1)
    expect((await registry.call('GET /schemas/ids/2')).body.error_code).toBe(50001)
    expect((await register(registry, 'b')).error_code).toBe(50002)
    expect((await registry.call('GET /schemas/ids/2')).body.error_code).toBe(50001)

    await virtual.cluster.restart(1)
    await virtual.until(async () => (await register(registry, 'b')).id === 2)
    await virtual.until(async () => (await registry.call('GET /schemas/ids/3')).status === 404)
  })
})

describe('the start', () => {
  it('waits for brokers that are not up yet, but only for its timeout', async () => {
    await using virtual = await startVirtual()
    await virtual.cluster.kill(1)
    await expect(virtual.start(startRegistry, { 'kafkastore.init.timeout.ms': 1_000 })).rejects.toMatchObject(
      { retriable: true },
    )

    const starting = virtual.start(startRegistry, { 'kafkastore.init.timeout.ms': 200_000 })
    await virtual.pass(70_000)
    await virtual.cluster.restart(1)
    expect((await starting).logs).toContainEqual(expect.stringContaining('Waiting for the cluster'))
  })

  it('loads the whole topic before it serves, and lowers the replication factor to the number of brokers', async () => {
    await using virtual = await startVirtual({ nodes: 2 })
    const first = await virtual.start(startRegistry)
    await register(first, 'a')
    expect(first.logs).toContain('info: Created topic _schemas with replication factor 2')

    virtual.cluster.delay('Fetch', { ms: 3_000, topic: '_schemas' })
    const second = await virtual.start(startRegistry)
    expect((await second.call('GET /subjects')).body).toEqual(['a'])
  })
})
