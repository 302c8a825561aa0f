/** The configs that the console lists. */
import { expect, it } from 'vitest'
import {
  brokerDefinitions,
  configResourceType,
  documentationOf,
  groupDefinitions,
  topicDefinitions,
} from '../../../src/coordination/configs/definition.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { serviceContext } from '../support.ts'
import { consoleClient } from './support.ts'

it('lists every config that has an effect', async () => {
  await using cluster = await startCluster({ topics: ['1'] })
  await using service = await startConsole(serviceContext(cluster))
  const api = await consoleClient(service.url)
  const missing = {}
  for (const [type, definitions] of Object.entries({
    topic: topicDefinitions,
    broker: brokerDefinitions,
    group: groupDefinitions,
  })) {
    const listed = (await api.get('configs', { type, name: '1' })).body.map(({ name }) => name)
    missing[type] = [...definitions.keys()].filter(
      (name) => documentationOf(configResourceType[type], name) !== null && !listed.includes(name),
    )
  }
  expect(missing).toEqual({ topic: [], broker: [], group: [] })
})
