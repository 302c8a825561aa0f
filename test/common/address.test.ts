import { expect, it } from 'vitest'
import { formatAddress, isLoopback, splitAddress } from '../../src/common/address.ts'

it.each(['a.example:9092', '10.0.0.1:0', '[::1]:65535', '[fe80::1%eth0]:1', ':9092'])('splits %s', (text) => {
  expect(formatAddress(splitAddress(text))).toBe(text)
})

it.each(['a', 'a:', 'a:65536', '::1:9092', '[a.example]:1', 'user@a:1', 'a/b:1', 'a b:1'])(
  'refuses %s',
  (text) => {
    expect(splitAddress(text)).toBeNull()
  },
)

it('knows the loopback addresses from the names that resemble them', () => {
  const loopback = ['localhost', 'LOCALHOST', '127.0.0.1', '127.255.3.10', '::1', '[::1]']
  const others = ['', '0.0.0.0', '::', '127.0.0.1.example', '127.0.0.256', 'localhost.example', '128.0.0.1']
  expect([...loopback, ...others].filter(isLoopback)).toEqual(loopback)
})
