/** The `users` of a cluster file. A broker never reveals a password, so the plan cannot show that one differs. */
import {
  checkNewUser,
  describeLoginLoss,
  planCredentials,
  withOwnMechanisms,
} from '../../admin-tools/access/users.ts'
import {
  Admin,
  type Cluster,
  describeUsers,
  nameOfMechanism,
  type UserCredential,
} from '../../client/internal.ts'
import { type ScramMechanism, scramMechanisms } from '../../protocol/scram-mechanisms.ts'
import { parseMechanism } from '../access/user.ts'
import { warn } from '../output.ts'
import { checkNewName, duplicateGuard, type FileValue } from './file-value.ts'
import { readPassword } from './passwords.ts'
import type { Change, Planning, Section, Step } from './section.ts'

interface WantedUser {
  readonly source: FileValue
  readonly name: string
  readonly mechanisms: readonly ScramMechanism[]
  readonly password: (() => string) | undefined
}

type ExistingUsers = ReadonlyMap<string, readonly UserCredential[]>

async function fetchUsers(cluster: Cluster): Promise<ExistingUsers> {
  return Map.groupBy(await describeUsers(cluster), ({ user }) => user)
}

function readUsers(entries: FileValue, existing: ExistingUsers, planning: Planning): WantedUser[] {
  const checkUnique = duplicateGuard()
  return entries.each((source) => {
    const fields = source.fields(['name', 'password', 'mechanisms'])
    const name = fields.name?.name() ?? source.fail('a user needs a name')
    checkUnique(name, source, `user ${name} is listed twice`)
    planning.scope.check(source, name)
    if (!existing.has(name)) checkNewName(name)
    if (!existing.has(name)) checkNewUser(name)

    const password = fields.password && readPassword(fields.password, planning)
    const named = fields.mechanisms?.list().map((mechanism) => mechanism.parsed(parseMechanism))
    if (named?.length === 0) source.fail(`user ${name} needs a mechanism`)
    // An entry with only a name keeps a user as it is.
    const kept = password === undefined ? existing.get(name)?.map(({ mechanism }) => mechanism) : undefined
    return { source, name, password, mechanisms: [...new Set(named ?? kept ?? scramMechanisms)] }
  })
}

function namesOf(mechanisms: readonly ScramMechanism[]): string {
  return mechanisms.map(({ name }) => name).join(', ')
}

function planPassword(
  cluster: Cluster,
  { source, name, mechanisms, password }: WantedUser,
  existing: readonly UserCredential[],
  isReset: boolean,
): Step[] {
  const toSet = isReset
    ? withOwnMechanisms(existing, mechanisms)
    : mechanisms.filter((wanted) => !existing.some(({ mechanism }) => mechanism === wanted))
  if (toSet.length === 0) return []

  const secret =
    password?.() ??
    source.fail(`user ${name} needs a password for ${namesOf(toSet)}; add "password: \${env:VARIABLE}"`)
  const { losses, execute } = planCredentials(cluster, name, existing, toSet)
  const action = existing.length === 0 ? 'create' : 'update'
  const change: Change = { action, kind: 'user', name, detail: `password for ${namesOf(toSet)}` }
  return [{ changes: [change], describeLosses: () => losses, run: () => execute(secret) }]
}

function planDeletion(cluster: Cluster, name: string, mechanisms: readonly ScramMechanism[]): Step {
  const credentials = mechanisms.map((mechanism) => ({ user: name, mechanism: nameOfMechanism(mechanism) }))
  return {
    changes: [{ action: 'delete', kind: 'user', name, detail: `password for ${namesOf(mechanisms)}` }],
    describeLosses: () => describeLoginLoss(name, mechanisms),
    run: () => new Admin(cluster).deleteCredentials(credentials),
  }
}

async function planUsers(entries: FileValue, planning: Planning): Promise<Step[]> {
  const { terminal, cluster, flags, lockout } = planning
  const existing = await fetchUsers(cluster)
  const wanted = new Map(readUsers(entries, existing, planning).map((user) => [user.name, user]))
  const mayChange = async (name: string, verb: string): Promise<boolean> => {
    const reason = await lockout.reasonToKeep(name)
    if (reason !== null)
      warn(terminal, `user ${name} stays as it is, because ${reason}; use sluice user ${verb}`)
    return reason === null
  }

  const steps: Step[] = []
  for (const [name, user] of wanted) {
    const credentials = existing.get(name) ?? []
    const wantsReset = flags.resetPasswords === true && user.password !== undefined && credentials.length > 0
    const isReset = wantsReset && (await mayChange(name, 'alter'))
    steps.push(...(user.source.attempt(() => planPassword(cluster, user, credentials, isReset)) ?? []))
  }

  for (const [name, credentials] of existing) {
    if (!planning.prunesUser(name) || !planning.scope.includes(name)) continue
    const unlisted = credentials
      .map(({ mechanism }) => mechanism)
      .filter((mechanism) => !wanted.get(name)?.mechanisms.includes(mechanism))
    if (unlisted.length > 0 && (await mayChange(name, 'delete')))
      steps.push(planDeletion(cluster, name, unlisted))
  }
  return steps
}

async function exportUsers(cluster: Cluster): Promise<object[]> {
  const users = await fetchUsers(cluster)
  return [...users.keys()].sort().map((name) => ({
    name,
    mechanisms: users
      .get(name)
      ?.map(({ mechanism }) => mechanism.name)
      .sort(),
  }))
}

export const userSection: Section = { plan: planUsers, export: exportUsers }
