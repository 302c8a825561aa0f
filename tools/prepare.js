/** Builds dist/ after `npm ci`, before `npm pack`, and when npm installs Sluice from a git URL. */
import { execFileSync, execSync } from 'node:child_process'
import { existsSync } from 'node:fs'

const { npm_command: command, npm_execpath: npm, npm_config_omit: omitted = '' } = process.env

/**
 * npm skips the optional RocksDB binding if it runs on a Node.js before 22.18. But the checkout's scripts, like this one, run on
 * its own Node.js 26, and the tests need the binding. So npm runs once more, on that Node.js.
 */
function installSkippedBinding() {
  const isSkipped = !existsSync('node_modules/@harperfast/rocksdb-js') && !omitted.includes('optional')
  if (command === 'ci' && isSkipped && existsSync('node_modules/.bin/node'))
    execFileSync(process.execPath, [npm, 'install', '--no-save', '--ignore-scripts'], { stdio: 'inherit' })
}

if (existsSync('node_modules/rolldown')) {
  installSkippedBinding()
  execSync('npm run --silent build && npm run --silent types', { stdio: 'inherit' })
} else {
  console.error('Sluice was not built: its devDependencies are not installed. Run `npm ci` to build it.')
  // `npm ci --omit=dev` may install next to an existing build, but a package must not ship without one.
  if (['pack', 'publish'].includes(command)) process.exitCode = 1
}
