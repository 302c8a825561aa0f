/** Synonyms, and replacing all configs of a resource. */
import { expect, it } from 'vitest'
import { startAdmin } from './support.ts'

const topic = { type: 'topic', name: 't' }
const options = { topics: [{ name: 't', configs: { 'cleanup.policy': 'compact' } }] }

it('lists the values that a config overrides', async () => {
  const { admin } = await startAdmin(options)
  const [{ configs }] = await admin.describeConfigs([topic], { includeSynonyms: true })
  expect(configs['cleanup.policy'].synonyms).toEqual([
    { name: 'cleanup.policy', value: 'compact', source: 'topic' },
    { name: 'log.cleanup.policy', value: 'delete', source: 'default' },
  ])
})

it('returns the configs that a replacement does not name to their defaults', async () => {
  const { admin } = await startAdmin(options)
  await admin.replaceConfigs([{ ...topic, configs: { 'retention.ms': 5_000 } }])
  await admin.replaceConfigs([{ ...topic, configs: {} }], { validateOnly: true })
  await expect(admin.replaceConfigs([topic])).rejects.toThrow('needs configs')

  const [{ configs }] = await admin.describeConfigs([topic])
  expect(configs).toMatchObject({
    'retention.ms': { value: '5000' },
    'cleanup.policy': { source: 'default' },
  })
})
