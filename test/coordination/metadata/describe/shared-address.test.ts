/** Which listeners are shared, and what health says of the other addresses that several brokers advertise. */
import { expect, it } from 'vitest'
import {
  addressProblems,
  listenerAddress,
} from '../../../../src/coordination/metadata/describe/shared-address.ts'

const NODE = { interBrokerListener: 'INSIDE', sharedListener: null }
const DECLARED = { ...NODE, sharedListener: { name: 'OUTSIDE', host: 'a', port: 1 } }

/** Broker 1 is last. An address that begins with `!` belongs to a fenced broker. */
function imageOf(addresses: string[], name = 'OUTSIDE') {
  const brokers = addresses.map((address, index) => {
    const [host, port] = address.replace('!', '').split(':')
    const id = addresses.length - index
    return [id, { id, fenced: address.startsWith('!'), endPoints: [{ name, host, port: Number(port) }] }]
  })
  return { brokers: new Map(brokers) }
}

it.each([
  [['a:1', 'a:1'], true],
  [['a:1', '!a:1', '!a:1'], true],
  [[], false],
  [['a:1'], false],
  [['a:1', 'a:2'], false],
  [['a:1', 'b:1'], false],
  [['a:1', '!a:1', 'b:1'], false],
])('the listener of %j is shared: %s', (addresses, isShared) => {
  expect(listenerAddress(imageOf(addresses), NODE, 'OUTSIDE')).toEqual(
    isShared ? DECLARED.sharedListener : null,
  )
})

it('shares a declared listener of one broker, and never the one for replication', () => {
  expect(listenerAddress(imageOf(['a:1']), DECLARED, 'OUTSIDE')).toBe(DECLARED.sharedListener)
  expect(listenerAddress(imageOf(['a:1', 'a:1'], 'INSIDE'), NODE, 'INSIDE')).toBeNull()
})

it.each([
  ['they replicate through that listener', imageOf(['a:1', 'a:1'], 'INSIDE')],
  ['other brokers advertise other addresses', imageOf(['b:1', 'a:1', 'a:1'])],
])('reports equal addresses if %s', (reason, image) => {
  expect(addressProblems(image, NODE, true)).toEqual([
    expect.stringMatching(new RegExp(`^Brokers 1, 2 all advertise a:1 on the listener \\w+, .*: ${reason}`)),
  ])
})

it('reports neither a replaced broker, nor a balancer for each zone', () => {
  expect(addressProblems(imageOf(['a:1', '!a:1', 'b:1']), NODE, true)).toEqual([])
  expect(addressProblems(imageOf(['a:1', 'a:1', 'b:1']), DECLARED, true)).toEqual([])
})
