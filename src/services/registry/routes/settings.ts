/** `/config`, `/mode` and `/contexts`. */
import type { FastifyRequest } from 'fastify'
import { decideConfig, decideConfigDeletion, decideMode, decideModeDeletion } from '../decide/settings.ts'
import { registryError } from '../errors.ts'
import { registryLimits } from '../limits.ts'
import { COMPATIBILITY_LEVELS, MODES } from '../settings.ts'
import type { ConfigValue, JsonObject } from '../store/records.ts'
import { bodyOf, pageOf, queryFlag, scopeOf } from './request.ts'
import type { RouteContext } from './route-context.ts'

/** They change which schemas are accepted or what is stored, so they are refused and not ignored. */
const UNSUPPORTED_FIELDS = [
  'compatibilityGroup',
  'defaultMetadata',
  'overrideMetadata',
  'defaultRuleSet',
  'overrideRuleSet',
]

function choiceOf(
  value: unknown,
  choices: readonly string[],
  kind: 'invalidConfig' | 'invalidMode',
  name: string,
): string {
  const found = choices.find((choice) => typeof value === 'string' && choice === value.toUpperCase())
  if (found === undefined)
    throw registryError(kind, `Invalid ${name}. Valid values are ${choices.join(', ')}.`)
  return found
}

function configChangesOf(body: JsonObject): ConfigValue {
  const invalid = (message: string): Error => registryError('invalidConfig', message)
  const unsupported = UNSUPPORTED_FIELDS.find((name) => (body[name] ?? null) !== null)
  if (unsupported !== undefined) throw invalid(`${unsupported} is not supported.`)
  const level = body.compatibility ?? body.compatibilityLevel ?? null
  const { compatibilityPolicy: policy = null, normalize = null, alias = null } = body
  if (normalize !== null && typeof normalize !== 'boolean') throw invalid('normalize must be true or false.')
  if (alias !== null && (typeof alias !== 'string' || alias.length > registryLimits.subjectLengthMax))
    throw invalid('alias must be a subject.')
  const changes = {
    ...(level !== null && {
      compatibilityLevel: choiceOf(level, COMPATIBILITY_LEVELS, 'invalidConfig', 'compatibility level'),
    }),
    ...(policy !== null && {
      compatibilityPolicy: choiceOf(policy, ['STRICT', 'LENIENT'], 'invalidConfig', 'compatibility policy'),
    }),
    ...(normalize !== null && { normalize }),
    ...(alias !== null && { alias }),
  }
  if (Object.keys(changes).length === 0)
    throw invalid('Set compatibility, compatibilityPolicy, normalize or alias.')
  return changes
}

function addConfigRoutes({ view, store, route, read }: RouteContext, path: `/${string}`): void {
  read(`GET ${path}`, 'Get a config', (request) => {
    const scope = scopeOf(request)
    if (scope === null || queryFlag(request, 'defaultToGlobal')) return view.settings.config(scope)
    const own = view.state.configs.get(scope.qualified)
    if (own !== undefined) return own
    throw registryError(
      'configNotFound',
      `Subject '${scope.qualified}' does not have subject-level compatibility configured`,
    )
  })
  route(`PUT ${path}`, 'Change a config', (request) => {
    const [scope, changes] = [scopeOf(request), configChangesOf(bodyOf(request))]
    const { compatibilityLevel: compatibility, ...others } = changes
    return store.write(request, () => ({
      ...decideConfig(view, scope, changes),
      result: { compatibility, ...others },
    }))
  })
  route(`DELETE ${path}`, 'Delete a config', (request) => {
    const scope = scopeOf(request)
    return store.write(request, () => decideConfigDeletion(view, scope))
  })
}

function addModeRoutes(
  { view, store, route, read }: RouteContext,
  path: `/${string}`,
  isMutable: boolean,
): void {
  const mutableScope = (request: FastifyRequest) => {
    if (!isMutable)
      throw registryError('notPermitted', 'Mode changes are not allowed, because mode.mutability is false.')
    return scopeOf(request)
  }
  read(`GET ${path}`, 'Get a mode', (request) => {
    const scope = scopeOf(request)
    if (scope === null || queryFlag(request, 'defaultToGlobal')) return { mode: view.settings.mode(scope) }
    const mode = view.state.modes.get(scope.qualified)
    if (mode !== undefined) return { mode }
    throw registryError(
      'modeNotFound',
      `Subject '${scope.qualified}' does not have subject-level mode configured`,
    )
  })
  route(`PUT ${path}`, 'Change a mode', (request) => {
    const [scope, mode] = [
      mutableScope(request),
      choiceOf(bodyOf(request).mode, MODES, 'invalidMode', 'mode'),
    ]
    return store.write(request, () => ({
      ...decideMode(view, scope, mode, queryFlag(request, 'force')),
      result: { mode },
    }))
  })
  route(`DELETE ${path}`, 'Delete a mode', (request) => {
    const scope = mutableScope(request)
    return store.write(request, () => {
      const { records, result: mode } = decideModeDeletion(view, scope)
      return { records, result: { mode } }
    })
  })
}

export function addSettingsRoutes(context: RouteContext, isModeMutable: boolean): void {
  for (const suffix of ['', '/:subject']) {
    addConfigRoutes(context, `/config${suffix}`)
    addModeRoutes(context, `/mode${suffix}`, isModeMutable)
  }
  context.read('GET /contexts', 'List contexts', (request) => pageOf(request, context.view.state.contexts))
}
