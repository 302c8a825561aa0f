/** Gives an application a user, its ACLs, and a directory with what its client needs. The password is never printed. */
import { aclsOf, checkNewAcl, principalOf } from '../../admin-tools/access/acls.ts'
import {
  type Cluster,
  createBindings,
  describeUsers,
  isLoginRefused,
  listAcls,
  nameOfMechanism,
  ONCE,
  setCredentials,
} from '../../client/internal.ts'
import { everyAcl } from '../../coordination/acls/acl-filter.ts'
import { scramMechanisms } from '../../protocol/scram-mechanisms.ts'
import { type AclFlags, resourcesOf, ruleOf } from '../access/acl-selection.ts'
import { countOf, printResult } from '../output.ts'
import { generatePassword, MOUNTED, OWNER_ONLY } from '../security/security-directory.ts'
import { scramLogin, section } from '../security/templates.ts'
import { networkOf } from './compose-project.ts'
import { withLogin } from './passwords.ts'
import type { Task, TaskFlags } from './task.ts'

export type LoginFlags = TaskFlags & AclFlags & { readonly like?: string }

function checkName({ deployment }: Task, name: string): void {
  if (!/^\w[\w.@-]{0,199}$/.test(name))
    throw new Error(`${JSON.stringify(name)} is not a name for a login; use letters, digits and . _ @ -`)
  const superUsers = deployment
    .serverFiles()
    .flatMap((file) => deployment.readConfigs(file)['super.users']?.split(';') ?? [])
  if (superUsers.some((principal) => principal.trim() === principalOf(name)))
    throw new Error(`${name} is a super user; choose another name`)
}

async function fetchWantedAcls(
  cluster: Cluster,
  name: string,
  flags: LoginFlags,
): ReturnType<typeof listAcls> {
  const principal = principalOf(name)
  if (flags.like !== undefined) {
    const acls = await listAcls(cluster, { ...everyAcl, principalFilter: principalOf(flags.like) })
    if (acls.length === 0) throw new Error(`user ${flags.like} has no ACLs to copy`)
    return acls.map((acl) => ({ ...acl, principal }))
  }
  if (resourcesOf(flags).length === 0)
    throw new Error(
      'say what the application does, as in: --producer --consumer --topic orders --group billing',
    )
  const acls = aclsOf(principal, ruleOf(flags))
  for (const acl of acls) checkNewAcl(acl)
  return acls
}

/** The password is written last, and marks the directory as complete. */
function writeLogin({ context, deployment }: Task, directory: string, name: string, bootstrap: string): void {
  const { files, path } = deployment
  const modes = deployment.isCompose ? MOUNTED : OWNER_ONLY
  const password = generatePassword(context.world.random)
  const contents = {
    'ca.pem': deployment.readText(`${path}/ca.pem`),
    'client.properties': section(
      "For --command-config of sluice and of Kafka's tools.",
      scramLogin(directory, bootstrap, name, password),
    ),
    password,
  }
  files.makeDirectory(directory, modes.directory)
  for (const [file, content] of Object.entries(contents)) {
    files.remove(`${directory}/${file}`)
    files.create(`${directory}/${file}`, content, modes.file)
  }
}

function kafkajsOptions(name: string, directory: string, bootstrap: string): string[] {
  const text = (value: string): string => JSON.stringify(value)
  return [
    'new Kafka({',
    `  clientId: ${text(name)},`,
    `  brokers: [${bootstrap.split(',').map(text).join(', ')}],`,
    `  ssl: { ca: readFileSync(${text(`${directory}/ca.pem`)}, "utf8") },`,
    `  sasl: { mechanism: "scram-sha-512", username: ${text(name)}, password: readFileSync(${text(`${directory}/password`)}, "utf8") },`,
    '})',
  ]
}

export async function addLogin(task: Task, cluster: Cluster, name: string, flags: LoginFlags): Promise<void> {
  const { deployment, context } = task
  checkName(task, name)
  const acls = await fetchWantedAcls(cluster, name, flags)
  const directory = `${deployment.path}/logins/${name}`
  const passwordFile = `${directory}/password`
  const bootstrap =
    deployment.sharedAddress() ??
    deployment.readConfigs(deployment.adminFile)['bootstrap.servers'] ??
    deployment.bootstrap()

  // A repeated command keeps the password, and adds the rights.
  const existing = await describeUsers(cluster, name)
  const taken = new Error(
    `user ${name} exists, and ${directory} does not have its password. For further rights, use "sluice acl add"; for a new password, add a login with --like ${name}`,
  )
  if (!deployment.has(passwordFile)) {
    if (existing.length > 0) throw taken
    writeLogin(task, directory, name, bootstrap)
  }
  const password = deployment.readText(passwordFile).trim()
  if (existing.length > 0)
    await withLogin(task, { username: name, password }, async () => {}).catch((error: unknown) => {
      throw isLoginRefused(error) ? taken : error
    })

  // The mechanism of the printed options comes first, so that the check above passes after an interruption.
  for (const mechanism of scramMechanisms.toReversed())
    if (!existing.some((credential) => credential.mechanism === mechanism))
      await setCredentials(cluster, [{ user: name, mechanism: nameOfMechanism(mechanism), password }])
  await createBindings(cluster, acls, (acl) => acl, ONCE)

  const inside = deployment.isCompose ? deployment.insideBootstrap() : null
  const network = networkOf(deployment)
  const lines = [
    `User ${name} has ${countOf(acls.length, 'ACL')} from this command. Give the application the directory ${directory}, and these options:`,
    ...kafkajsOptions(name, directory, bootstrap),
    'Other clients can use the client.properties in that directory.',
    ...(inside === null
      ? []
      : [`In a container of the project, mount that directory, and use the brokers ${inside}.`]),
    ...(network === null ? [] : [`Any other container must also join the network ${network}.`]),
  ]
  await printResult(context.terminal, flags.output, lines, {
    user: name,
    directory,
    bootstrap,
    aclCount: acls.length,
  })
  if (flags.consumer && flags.group === undefined)
    task.note('To join a group or commit offsets, the consumer also needs --group')
}
