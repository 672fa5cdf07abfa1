// A js-libp2p node that listens only on WebSocket. Prints its address, and ends with its standard input.
import { start } from './start.mjs'

const node = await start()
console.log(String(node.getMultiaddrs()[0]))
process.stdin.on('end', () => process.exit()).resume()
