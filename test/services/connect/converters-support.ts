/** Opens converters on a registry in virtual time. */
import { afterAll } from 'vitest'
import { parseConfig } from '../../../src/services/connect/api/index.ts'
import { Plugins } from '../../../src/services/connect/plugins/plugins.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { startVirtual } from '../virtual.ts'

const virtual = await startVirtual()
export const registry = await virtual.start(startRegistry)
afterAll(() => virtual[Symbol.asyncDispose]())

/** Lets time pass only for a result that is not ready at once. */
const settled = (result) => (result instanceof Promise ? virtual.run(result) : result)

export async function open(name, own = {}, isKey = false) {
  const plugin = await new Plugins().load('converter', name)
  const properties = { 'schema.registry.url': registry.url, ...own }
  const { clock, http } = virtual.world
  const converter = await plugin.create(parseConfig(plugin.config, properties), {
    isKey,
    properties,
    clock,
    http,
  })
  return {
    serialize: (...given) => settled(converter.serialize(...given)),
    deserialize: (...given) => settled(converter.deserialize(...given)),
  }
}
