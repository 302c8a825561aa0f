/** Effective configs follow the latest metadata image. */
import { describe, expect, it } from 'vitest'
import { Settings } from '../../../src/broker/config/settings.ts'
import { configResourceType } from '../../../src/coordination/configs/definition.ts'
import { apply } from '../../../src/coordination/metadata/image/apply.ts'
import { emptyImage } from '../../../src/coordination/metadata/image/image.ts'

function imageWith(name: string, value: string) {
  const resource = { resourceType: configResourceType.broker, resourceName: '7' }
  const applied = apply(emptyImage, [{ type: 'ConfigRecord', value: { ...resource, name, value } }])
  if (!applied.ok) throw new Error(applied.problem.reason)
  return applied.image
}

describe('settings', () => {
  it('apply a new image, even to cached values', () => {
    const settings = new Settings(7, new Map([['max.connections', '12']]))
    expect([settings.number('max.connections'), settings.number('max.connections')]).toEqual([12, 12])
    settings.follow(imageWith('max.connections', '30'))
    expect(settings.number('max.connections')).toBe(30)
    settings.follow(emptyImage)
    expect(settings.number('max.connections')).toBe(12)
  })

  it('throw for an unknown config', () => {
    expect(() => new Settings(7, new Map()).number('no.such')).toThrow('Unknown broker config no.such')
  })
})
