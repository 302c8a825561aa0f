import { expect, it } from 'vitest'
import { configPage, PAGE_NAMES } from '../../tools/config-reference.ts'

it.each(PAGE_NAMES)(
  'docs/reference/%s is current; if not, run node tools/config-reference.ts',
  async (name) => {
    const { stored, current } = await configPage(name)
    expect(stored).toBe(current)
  },
)
