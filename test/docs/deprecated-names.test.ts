import { expect, it } from 'vitest'
import { FILES, read } from './pages.ts'

it('the guide to sluice/testing leaves its deprecated names to the type declarations', () => {
  const source = FILES.filter((file) => file.startsWith('src/embedded/')).map(read)
  const names = Array.from(source.join('').matchAll(/@deprecated.*\n *readonly (\w+)/g), ([, name]) => name)
  expect(names).not.toEqual([])
  const guide = read('docs/build/testing.md')
  expect(names.filter((name) => guide.includes(name))).toEqual([])
})
