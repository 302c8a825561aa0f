/** Configs, ACLs, and the errors for a user without rights. */
import { expect, it } from 'vitest'
import { compare, outcomeOf, runOnBoth, until } from '../support/differential.ts'
import { ACL, ANY_ACL, outcomesOf, withAdmin } from './support.ts'

it('describes configs', async () => {
  const outcomes = await compare(
    withAdmin(async (admin, stage) => {
      const topic = { type: 2, name: await stage.createTopic('topic', 1, { 'cleanup.policy': 'compact' }) }
      const broker = String((await admin.describeCluster()).controller)
      return outcomesOf(
        admin.describeConfigs,
        { resources: [{ ...topic, configNames: ['cleanup.policy', 'nonsense'] }], includeSynonyms: true },
        ...[
          topic,
          { ...topic, configNames: [] },
          { type: 4, name: broker, configNames: ['num.partitions', 'ssl.key.password'] },
          { type: 8, name: broker, configNames: ['root'] },
          { type: 2, name: stage.name('absent') },
          { type: 4, name: '99' },
          { type: 8, name: 'x' },
          { type: 0, name: 'x' },
        ].map((resource) => ({ resources: [resource] })),
      )
    }),
  )
  expect(outcomes[0].value.resources[0].configEntries[0].configSynonyms).toHaveLength(2)
})

it('replaces configs', async () => {
  const [, own] = await compare(
    withAdmin(async (admin, stage) => {
      const name = await stage.createTopic('topic', 1, { 'cleanup.policy': 'compact' })
      const setting = (value) => [{ type: 2, name, configEntries: [{ name: 'retention.ms', value }] }]
      const outcomes = await outcomesOf(
        admin.alterConfigs,
        { resources: setting('1234567') },
        { resources: setting('7654321'), validateOnly: true },
        { resources: setting('soon') },
        { resources: [{ type: 4, name: '99', configEntries: [] }] },
      )
      const entries = await until(async () => {
        const [{ configs }] = await stage.client.admin.describeConfigs([{ type: 'topic', name }])
        return configs['retention.ms'].source === 'topic' && Object.entries(configs)
      })
      return [outcomes, entries.filter(([, { source }]) => source === 'topic')]
    }),
  )
  expect(own).toMatchObject([['retention.ms', { value: '1234567' }]])
})

/** Sorts all lists, because the broker's order of ACLs is random. */
function unordered(value) {
  if (Array.isArray(value))
    return value.map(unordered).sort((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b)))
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, unordered(inner)]))
}

it('creates, describes and deletes ACLs', () =>
  compare(
    withAdmin(async (admin) => {
      const variants = [
        {},
        { resourceType: 3 },
        { resourceName: 'other' },
        { resourcePatternType: 4 },
        { principal: 'User:bob' },
        { host: '127.0.0.1' },
        { operation: 4 },
        { permissionType: 2 },
      ]
      const filters = variants.map((variant) => ({ ...ANY_ACL, ...variant }))
      const created = await outcomesOf(
        admin.createAcls,
        { acl: variants.map((variant) => ({ ...ACL, ...variant })) },
        { acl: [{ ...ACL, principal: 'ann' }] },
      )
      const described = await outcomesOf(admin.describeAcls, ...filters)
      const deleted = await admin.deleteAcls({ filters: filters.slice(1) })
      expect((await admin.describeAcls(ANY_ACL)).resources).toMatchObject([
        { acls: [{ principal: 'User:ann' }] },
      ])
      return [created, described.map(unordered), deleted.filterResponses.map(unordered)]
    }),
    { acls: [] },
  ))

const SECURED = {
  users: { ann: 'secret' },
  acls: [
    { user: 'ann', allow: ['CREATE'], topic: 'own' },
    { user: 'ann', allow: ['DESCRIBE'], topic: 't' },
  ],
  topics: ['t'],
}
const asAnn = (program) => (stage) =>
  program(stage.kafka(stage.cluster.clientOptions('ann', 'plain')).admin())

it('reports missing rights', () =>
  compare(
    asAnn(async (admin) => [
      await outcomesOf(
        admin.createTopics,
        { topics: [{ topic: 'new' }] },
        { topics: [{ topic: 'own' }], waitForLeaders: false },
      ),
      await outcomesOf(admin.deleteTopics, { topics: ['t'] }),
      await outcomesOf(admin.fetchTopicMetadata, { topics: ['own'] }),
      await outcomesOf(admin.createAcls, { acl: [ACL] }),
      await outcomesOf(admin.describeAcls, ANY_ACL),
      await outcomesOf(admin.deleteAcls, { filters: [ANY_ACL] }),
      await outcomesOf(admin.alterPartitionReassignments, {
        topics: [{ topic: 't', partitionAssignment: [{ partition: 0, replicas: [1] }] }],
      }),
      await outcomesOf(admin.listPartitionReassignments, {}),
    ]),
    SECURED,
  ))

it('names a missing right on a group, and needs only CREATE to create a topic', async () => {
  const results = await runOnBoth(
    asAnn(async (admin) => [
      await outcomeOf(() => admin.resetOffsets({ groupId: 'g', topic: 't' })),
      await outcomeOf(() => admin.createTopics({ topics: [{ topic: 'own' }] })),
    ]),
    SECURED,
  )
  expect(results).toMatchObject({
    kafkajs: [
      { error: { name: 'KafkaJSGroupCoordinatorNotFound' } },
      { error: { type: 'TOPIC_AUTHORIZATION_FAILED' } },
    ],
    replacement: [{ error: { type: 'GROUP_AUTHORIZATION_FAILED' } }, { value: true }],
  })
})
