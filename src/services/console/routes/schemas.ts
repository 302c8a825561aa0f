/** Subjects and their schemas. */
import { metadata } from '../../../protocol/messages/metadata.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { SCHEMA_TYPES } from '../../../serde/schema.ts'
import { HttpError } from '../../common/http/errors.ts'
import { COMPATIBILITY_LEVELS, type SchemaText } from '../api/views.ts'
import type { Input } from './input.ts'
import { allows, clusterRights } from './rights.ts'
import type { Call, Router } from './router.ts'

const REFERENCES_MAX = 1_000

export function subjectOf(input: Input): string {
  const subject = input.name('subject')
  if (/^\.\.?$/.test(subject)) throw new HttpError(400, `A subject cannot be named "${subject}".`)
  return subject
}

function schemaOf(input: Input): SchemaText {
  return {
    schemaType: input.choice('schemaType', SCHEMA_TYPES),
    schema: input.text('schema'),
    references: input.objects('references', REFERENCES_MAX).map((reference) => ({
      name: reference.name('name'),
      subject: subjectOf(reference),
      version: reference.integer('version', 1),
    })),
  }
}

/** The registry has no ACLs, and sees only the console. So the user's rights in Kafka decide who may change a subject. */
async function changeableSubject({ session: { user, cluster }, input }: Call): Promise<string> {
  const subject = subjectOf(input)
  if (user === null) return subject
  if (allows(await clusterRights(cluster), 'ALTER')) return subject
  const [, name] = /^([\w.-]+)-(?:key|value)$/.exec(subject) ?? []
  if (name !== undefined) {
    const request = {
      topics: [{ name }],
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: true,
    }
    const { topics } = await cluster.retrying(() => cluster.request(null, metadata, request))
    if (allows(topics[0]?.topicAuthorizedOperations, 'WRITE')) return subject
  }
  const needed = name === undefined ? '' : `WRITE on the existing topic ${name}, or `
  throw new HttpError(403, `To change the subject ${subject}, you need ${needed}ALTER on the cluster.`)
}

export function addSchemaRoutes(router: Router, registry: RegistryClient): void {
  router.query('subjects', 'List the subjects', () => registry.listSubjects())
  router.query('subject', "List a subject's versions", async ({ input }) => {
    const subject = subjectOf(input)
    const [versions, config] = await Promise.all([
      registry.listVersions(subject),
      registry.getConfig(subject, { defaultToGlobal: true }),
    ])
    return { versions, compatibility: config?.compatibilityLevel ?? 'BACKWARD' }
  })
  router.query('subject/version', 'Get a version of a subject', ({ input }) =>
    registry.getVersion(subjectOf(input), input.integer('version', 1)),
  )
  router.read('POST', 'subject/check', "Check a schema's compatibility", ({ input }) =>
    registry.checkCompatibility(subjectOf(input), schemaOf(input)),
  )

  router.command('subject/register', 'Register a schema', async (call) => {
    const { id } = await registry.register(await changeableSubject(call), schemaOf(call.input))
    return { id }
  })
  router.command('subject/set-compatibility', "Set a subject's compatibility level", async (call) => {
    const compatibilityLevel = call.input.choice('compatibility', COMPATIBILITY_LEVELS)
    await registry.setConfig({ compatibilityLevel }, await changeableSubject(call))
  })
  router.command('subject/delete', 'Soft-delete a subject', async (call) => {
    await registry.deleteSubject(await changeableSubject(call))
  })
}
