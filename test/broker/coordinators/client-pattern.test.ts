/** The linear-time matcher for clients' regular expressions. */

import { expect, it, onTestFinished, vi } from 'vitest'
import { compileClientPattern } from '../../../src/broker/coordinators/client-pattern.ts'
import { loadRe2 } from '../../../src/common/packages.ts'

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

it.each([
  'a{1000}'.repeat(585),
  `(${'ab'.repeat(100)})(?i){1000}`,
  `(${'ab'.repeat(100)})\\Q\\E{1000}`,
  `(${'ab'.repeat(2000)}){1,1000}`,
  `((${'[)]'.repeat(100)}){30}){30}`,
  `(?i)${'[B-\\x{1e942}]'.repeat(9)}`,
])('refuses case %# without compiling it', (source) => {
  const compile = vi.spyOn(loadRe2().RE2JS, 'compile')
  onTestFinished(() => compile.mockRestore())
  expect(compileClientPattern(source)).toBeTypeOf('string')
  expect(compile).not.toHaveBeenCalled()
})

it.each(['a{1000}'.repeat(9), '[a{1000}]'.repeat(400), '\\x{1000}'.repeat(400), '(?i)[a-z]{1,249}'])(
  'accepts large case %#',
  (source) => expect(compileClientPattern(source)).toBeTypeOf('object'),
)
