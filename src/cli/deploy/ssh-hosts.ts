/** Nodes that run under systemd, on hosts that the operator reaches with ssh. */
import { PLAIN_HOST } from '../cluster/restart/plan.ts'
import { INSTALLED_DIRECTORY } from '../security/cluster-layout.ts'
import { nodeClientProperties } from '../security/templates.ts'
import { type DeployedNode, type Deployment, VOTERS } from './deployment.ts'
import { emptyingScript, type Machines, type MachineTools } from './machines.ts'
import { dataDirectoriesOf } from './systemd.ts'

/** `ssh` is a command that runs its arguments as root on `{host}`, through a shell there. */
export function sshHosts(deployment: Deployment, { run, quote }: MachineTools, ssh: string): Machines {
  if (!ssh.includes('{host}')) throw new Error('--ssh needs {host}, as in "ssh root@{host}"')
  const remote = ({ id, host }: DeployedNode, script: string): string => {
    if (!PLAIN_HOST.test(host))
      throw new Error(`node ${id} has the host ${JSON.stringify(host)}, which is no name or address`)
    return `${ssh.replaceAll('{host}', host)} sh -ec ${quote(quote(script))}`
  }
  const start = (node: DeployedNode): Promise<void> => {
    deployment.addInstallFiles(node)
    const install =
      'd=$(mktemp -d); trap "rm -rf $d" EXIT; mkdir $d/node; tar -xof - -C $d/node; sh $d/node/install.sh'
    return run(`tar -chf - -C ${quote(node.directory)} . | ${remote(node, install)}`)
  }
  const dataOf = (node: DeployedNode): string[] => {
    const directories = dataDirectoriesOf(node.configs)
    const unfit = directories.find((path) => !/^\/+[^/.]/.test(path) || path.includes('/..'))
    if (unfit !== undefined)
      throw new Error(
        `node ${node.id} has the log directory ${unfit}; write an absolute path in its server.properties`,
      )
    return directories
  }

  return {
    check: async () => {},
    async startAll() {
      // A host that is away must not keep the others from starting.
      const failures: unknown[] = []
      for (const node of deployment.nodes()) await start(node).catch((error: unknown) => failures.push(error))
      if (failures.length > 0) throw failures[0]
    },
    define: (node) => deployment.addInstallFiles(node),
    start,
    stop: (node) =>
      run(remote(node, `if [ -e ${INSTALLED_DIRECTORY}/server.properties ]; then systemctl stop sluice; fi`)),
    disable: (node) => run(remote(node, 'systemctl disable --now sluice')),
    forget() {},
    saveVoters(node, voters) {
      if (!/^[\w@:.,[\]%-]+$/.test(voters)) throw new Error(`${VOTERS} has unexpected characters`)
      const file = `${INSTALLED_DIRECTORY}/server.properties`
      const edit = `s/^${VOTERS} *=.*/${VOTERS}=${voters}/`
      return run(remote(node, `sed -i ${quote(edit)} ${file}; grep -qF ${quote(voters)} ${file}`))
    },
    describeData: (node) => `${dataOf(node).join(' and ')} on ${node.host}`,
    emptyData(node) {
      // The operator may have changed the file on the host. Then this directory's copy names the wrong place, or the wrong node.
      const keys = quote('^(node\\.id|log\\.dirs?|metadata\\.log\\.dir) *=')
      const installed = `${INSTALLED_DIRECTORY}/server.properties`
      const script = [
        `own=$(grep -E ${keys})`,
        `if [ ! -e ${installed} ]; then exit 0; fi`,
        `if [ "$own" != "$(grep -E ${keys} ${installed})" ]; then echo "${installed} has another node.id or log.dirs than the copy in the deployment." >&2; exit 1; fi`,
        ...dataOf(node).flatMap((path) => [
          emptyingScript(path, quote),
          `install -d -m 700 -o sluice ${quote(path)}`,
        ]),
      ]
      return run(`${remote(node, script.join('; '))} < ${quote(`${node.directory}/server.properties`)}`)
    },
    runAsNode(node, script, inputFile) {
      const lines = nodeClientProperties(node.configs).trim().split('\n').slice(1).map(quote).join(' ')
      const login = `c=$(mktemp); trap "rm -f $c" EXIT; printf "%s\\n" ${lines} >$c; export SLUICE_COMMAND_CONFIG=$c`
      return run(`${remote(node, `${login}; ${script}`)} < ${quote(inputFile)}`)
    },
    restartServices: async () => {},
  }
}
