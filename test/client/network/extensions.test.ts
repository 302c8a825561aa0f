import { expect, it, vi } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'

it('discovers brokers at first, and then only while none can be reached', async () => {
  await using first = await startCluster({ topics: ['first'] })
  await using second = await startCluster({ topics: ['second'] })
  const results = [first.bootstrap, null, second.bootstrap]
  const discoverBrokers = () => results.shift() ?? Promise.reject(new Error('down'))
  await using client = new Client({ bootstrap: [], discoverBrokers })

  await Promise.all([client.admin.listTopics(), client.admin.listTopics()])
  expect([await client.admin.listTopics(), results.length]).toEqual([['first'], 2])
  await first.close()
  expect(await client.admin.listTopics()).toEqual(['second'])
})

it('repeats a discovery that hangs, and does not wait for one when it closes', async () => {
  await using cluster = await startCluster()
  const results = [new Promise(() => {}), cluster.bootstrap]
  await using client = new Client({
    bootstrap: [],
    discoverBrokers: () => results.shift(),
    requestTimeoutMs: 500,
  })
  expect(await client.admin.listTopics()).toEqual([])

  const discoverBrokers = () => new Promise(() => {})
  const stuck = new Client({ bootstrap: [], discoverBrokers, requestTimeoutMs: 600_000 })
  const listing = stuck.admin.listTopics().catch(({ code }) => code)
  await stuck.close()
  expect(await listing).toBe('CLOSED')
})

it('logs in with a custom mechanism', async () => {
  await using cluster = await startCluster({ users: { ada: 'secret' } })
  const logIn = async (password: string) => {
    const authenticate = ({ exchange }) => exchange(Buffer.from(`\0ada\0${password}`))
    await using client = new Client({
      bootstrap: cluster.bootstrap,
      customSasl: { mechanism: 'plain', authenticate },
    })
    return await client.admin.listTopics()
  }
  expect(await logIn('secret')).toEqual([])
  await expect(logIn('wrong')).rejects.toMatchObject({ code: 'SASL_AUTHENTICATION_FAILED' })
})

it('repeats a login whose provider hangs, and does not wait for one when it closes', async () => {
  await using cluster = await startCluster({ users: { ada: 'secret' } })
  const clientWith = (authenticate, requestTimeoutMs: number) =>
    new Client({
      bootstrap: cluster.bootstrap,
      requestTimeoutMs,
      customSasl: { mechanism: 'plain', authenticate },
    })
  const hang = () => new Promise(() => {})

  const hangsOnce = vi
    .fn(({ exchange }) => exchange(Buffer.from('\0ada\0secret')))
    .mockImplementationOnce(hang)
  await using client = clientWith(hangsOnce, 500)
  expect(await client.admin.listTopics()).toEqual([])

  const hangs = vi.fn(hang)
  const stuck = clientWith(hangs, 600_000)
  const listing = stuck.admin.listTopics().catch(({ code }) => code)
  await vi.waitUntil(() => hangs.mock.calls.length, 30_000)
  await stuck.close()
  expect(await listing).toBe('CLOSED')
})

it.each([
  [{ customSasl: { mechanism: 'x' } }, 'needs authenticate'],
  [
    { customSasl: {}, sasl: { mechanism: 'plain', username: 'u', password: 'p' } },
    'either sasl or customSasl',
  ],
])('refuses %j', (options, message) => {
  expect(() => new Client({ bootstrap: 'localhost', ...options })).toThrow(message)
})
