/**
 * Changes the password of the administrator or the services, together with the files that hold it.
 *
 * The new password is in a file of its own before the cluster gets it, so an interruption never leaves it only in the cluster.
 * If the administrator cannot log in, a node sets the password, because the nodes' certificates are super users.
 */
import {
  Cluster,
  describeUsers,
  isLoginRefused,
  nameOfMechanism,
  setCredentials,
} from '../../client/internal.ts'
import { formatAddress } from '../../common/address.ts'
import { scramSha512 } from '../../protocol/scram-mechanisms.ts'
import { describeError } from '../context.ts'
import { printResult, warn } from '../output.ts'
import { profilesDirectory } from '../profile.ts'
import { confirmLosses, type PlanFlags } from '../safeguards.ts'
import { publishedServiceUrls } from '../security/compose-file.ts'
import { generatePassword, initialCredential, OWNER_ONLY } from '../security/security-directory.ts'
import { ADMIN, adminProperties, jaasLogin, SERVICES_USER } from '../security/templates.ts'
import { withAccount } from '../unfinished-work.ts'
import type { Task, TaskFlags } from './task.ts'

const JAAS = 'sasl.jaas.config'
const INITIAL_USERS = 'sasl.scram.initial.users'
const RETRY_MS = 5_000

/** Logs in with a password and the directory's authority, whatever admin.properties holds. */
export async function withLogin<T>(
  { context, deployment }: Task,
  login: { readonly username: string; readonly password: string },
  work: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const saved = deployment.has(deployment.adminFile) ? deployment.readConfigs(deployment.adminFile) : {}
  const cluster = new Cluster(context.world, {
    bootstrap: (saved['bootstrap.servers'] || deployment.bootstrap()).split(','),
    ssl: { ca: deployment.readText(`${deployment.path}/ca.pem`) },
    sasl: { mechanism: 'scram-sha-512', ...login },
    clientId: 'sluice-cli',
    retryMs: RETRY_MS,
  })
  try {
    await cluster.retrying(() => cluster.refresh([]))
    return await work(cluster)
  } finally {
    await cluster.close()
  }
}

function savedPassword({ deployment }: Task, file: string): string | undefined {
  if (!deployment.has(file)) return undefined
  const configs = deployment.readConfigs(file)
  return configs['sasl.password'] ?? /password\s*=\s*"(.*?)"/.exec(configs[JAAS] ?? '')?.[1]
}

/** Resolves to false if the cluster refuses all of `adminPasswords`. */
async function setAsAdmin(
  task: Task,
  user: string,
  password: string,
  adminPasswords: readonly string[],
): Promise<boolean> {
  const set = async (cluster: Cluster): Promise<void> => {
    // The login's own mechanism comes last, so that a new connection in between still gets in.
    const others = (await describeUsers(cluster, user)).filter(({ mechanism }) => mechanism !== scramSha512)
    for (const mechanism of [...others.map((one) => one.mechanism), scramSha512])
      await setCredentials(cluster, [{ user, mechanism: nameOfMechanism(mechanism), password }])
  }
  for (const candidate of adminPasswords)
    try {
      await withLogin(task, { username: ADMIN, password: candidate }, set)
      return true
    } catch (error) {
      if (!isLoginRefused(error)) throw error
    }
  return false
}

async function setAsNode(task: Task, user: string, passwordFile: string, signal: AbortSignal): Promise<void> {
  const machines = task.machines(signal)
  // The first command reads its input only if the user exists.
  const script = `sluice user alter ${user} --execute || sluice user create ${user}`
  for (const node of task.deployment.nodes())
    try {
      return await machines.runAsNode(node, script, passwordFile)
    } catch (error) {
      signal.throwIfAborted()
      warn(
        task.context.terminal,
        `Node ${node.id} at ${formatAddress(node.address)}: ${describeError(error)}`,
      )
    }
  throw new Error('no node could set the password')
}

function isRefused(task: Task, username: string, password: string): Promise<boolean> {
  return withLogin(task, { username, password }, async () => false).catch((error: unknown) =>
    isLoginRefused(error) ? true : Promise.reject(error),
  )
}

/** A restored cluster has the passwords of its point's time. This gives the administrator and the services those of the directory. */
export async function restorePasswords(task: Task, signal: AbortSignal): Promise<void> {
  const { files, path, adminFile, servicesFile } = task.deployment
  for (const [user, file] of [
    [ADMIN, adminFile],
    [SERVICES_USER, servicesFile],
  ] as const) {
    const password = savedPassword(task, file)
    if (password === undefined || !(await isRefused(task, user, password))) continue

    task.note(`Giving ${user} the password in ${file} again.`)
    const passwordFile = `${path}/.${user}.password`
    files.remove(passwordFile)
    files.create(passwordFile, `${password}\n`, OWNER_ONLY.file)
    await setAsNode(task, user, passwordFile, signal).finally(() => files.remove(passwordFile))
    await task.waitFor('the password works', signal, () =>
      withLogin(task, { username: user, password }, async () => null),
    )
  }
}

/** The names of the directory's logins that the cluster does not accept. */
export async function findRefusedLogins(task: Task): Promise<string[]> {
  const { deployment } = task
  const refused: string[] = []
  for (const name of deployment.files.list(`${deployment.path}/logins`) ?? []) {
    const file = `${deployment.path}/logins/${name}/password`
    if (deployment.has(file) && (await isRefused(task, name, deployment.readText(file).trim())))
      refused.push(name)
  }
  return refused
}

/** The saved profiles that are copies of a login. */
function profilesWith({ context, deployment }: Task, jaas: string | undefined): string[] {
  const { environment } = context.terminal
  if (jaas === undefined || !(environment.XDG_CONFIG_HOME || environment.HOME || environment.USERPROFILE))
    return []
  const directory = profilesDirectory(environment)
  return (deployment.files.list(directory) ?? [])
    .filter((name) => name.endsWith('.properties'))
    .map((name) => `${directory}/${name}`)
    .filter((file) => deployment.files.read(file)?.includes(jaas))
}

/** Returns the files that now hold the password. */
async function savePassword(task: Task, user: string, file: string, password: string): Promise<string[]> {
  const { deployment } = task
  const { path } = deployment

  // A cluster that starts on empty disks takes its users from here, and must not accept the old password again.
  const credential = await initialCredential(user, password, task.context.world.random)
  for (const serverFile of deployment.serverFiles()) {
    const entries = deployment.readConfigs(serverFile)[INITIAL_USERS]?.split(';')
    const changed = entries?.map((entry) => (entry.includes(`[name=${user},`) ? credential : entry))
    if (changed !== undefined) deployment.editConfigs(serverFile, { [INITIAL_USERS]: changed.join(';') })
  }

  if (!deployment.has(file)) {
    const urls = deployment.isCompose
      ? publishedServiceUrls(deployment.readText(`${path}/docker-compose.yml`))
      : {}
    deployment.files.create(
      file,
      adminProperties(path, deployment.bootstrap(), password, urls),
      OWNER_ONLY.file,
    )
    return [file]
  }
  // The profiles come first, because the old password in `file` identifies them.
  const files = [...profilesWith(task, deployment.readConfigs(file)[JAAS]), file]
  for (const one of files)
    deployment.editConfigs(one, {
      [JAAS]: jaasLogin(user, password),
      'sasl.username': null,
      'sasl.password': null,
    })
  return files
}

export async function changePassword(
  task: Task,
  owner: 'admin' | 'services',
  flags: TaskFlags & PlanFlags,
): Promise<void> {
  const { deployment, context } = task
  const { terminal, world } = context
  const isAdmin = owner === 'admin'
  const user = isAdmin ? ADMIN : SERVICES_USER
  const file = isAdmin ? deployment.adminFile : deployment.servicesFile
  if (!isAdmin && !deployment.has(file))
    throw new Error(`${deployment.path} runs no services: it has no ${file}`)
  // Without the file, only a node can set the password.
  if (!deployment.has(deployment.adminFile)) task.machines()

  const loss = `user ${user} can no longer log in with its old password${isAdmin ? ', so other copies of admin.properties stop working' : ', and the running services restart'}`
  if (!(await confirmLosses(terminal, flags, [loss])))
    return printResult(terminal, flags.output, 'Nothing was changed.', { user, dryRun: true })

  const pendingFile = `${deployment.path}/${user}.new-password`
  if (!deployment.files.read(pendingFile)?.length) {
    deployment.files.remove(pendingFile)
    deployment.files.create(pendingFile, `${generatePassword(world.random)}\n`, OWNER_ONLY.file)
  }
  const password = deployment.readText(pendingFile).trim()
  const adminPasswords = [savedPassword(task, deployment.adminFile) ?? [], isAdmin ? password : []].flat()

  const account = (): string[] => [
    `The cluster may already have the password in ${pendingFile}. To finish, repeat the command.`,
  ]
  const files = await withAccount(terminal, account, async (signal) => {
    if (!(await setAsAdmin(task, user, password, adminPasswords))) {
      task.note('The administrator cannot log in, so a node sets the password.')
      await setAsNode(task, user, pendingFile, signal)
    }
    await task.waitFor('the new password works', signal, () =>
      withLogin(task, { username: user, password }, async () => null),
    )

    const saved = await savePassword(task, user, file, password)
    if (!isAdmin) await task.machines(signal).restartServices()
    deployment.files.remove(pendingFile)
    return saved
  })
  await printResult(
    terminal,
    flags.output,
    `Changed the password of ${user}, and saved it in ${files.join(' and ')}`,
    { user, files },
  )
}
