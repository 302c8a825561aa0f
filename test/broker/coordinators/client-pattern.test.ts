/** The linear-time matcher for clients' regular expressions. */
import { expect, it } from 'vitest'
import { compileClientPattern } from '../../../src/broker/coordinators/client-pattern.ts'

const TEXTS = ['', 'a', 'ab', 'aab', 'abab', 'b', 'tx-1', 'tx-12', 'tx-123', 'tx.1', 'é', 'a{']

it.each([
  ...['a', 'a*b', '(ab)+', 'a|b|', '.*', '^tx-.*$', 'a?b?', '(?:a|b)*?', '(a*)*b', 'a^b'],
  ...['tx-\\d{2}', 'tx-\\d{2,}', 'tx-[0-9]{1,2}', 'tx\\.1', 'tx\\-1', '[^a]', '[a\\-z]+', 'a{'],
])('matches whole strings like RegExp: %s', (source) => {
  const pattern = compileClientPattern(source)
  const reference = new RegExp(`^(?:${source})$`)
  expect(TEXTS.filter((text) => pattern.matches(text))).toEqual(TEXTS.filter((text) => reference.test(text)))
})

it.each([
  '(',
  'a)',
  '[a',
  '*',
  'a**',
  '\\',
  '(a)\\1',
  '(?=a)',
  '[z-a]',
  'a{2,1}',
  '(a{999}){999}',
  '(){99999999999}',
])('rejects %s', (source) => expect(compileClientPattern(source)).toBeTypeOf('string'))

it('does not backtrack', () => {
  expect(compileClientPattern('(a+)+b').matches('a'.repeat(10_000))).toBe(false)
})
