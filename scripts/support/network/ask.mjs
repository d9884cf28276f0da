// Sends requests of the line protocol to members, from the network namespace in which it runs. Input: one JSON object
// per line, {id, host, port, text, waitMs}. Output: {id, answer} when the member has closed the connection, or after
// the time limit.
import { connect } from 'node:net'
import { createInterface } from 'node:readline'

function ask({ id, host, port, text, waitMs }) {
  const socket = connect(port, host)
  let answer = ''
  const tell = () => {
    if (!timer.hasRef()) return
    clearTimeout(timer)
    timer.unref()
    socket.destroy()
    process.stdout.write(`${JSON.stringify({ id, answer })}\n`)
  }
  const timer = setTimeout(tell, waitMs)
  socket.on('data', (chunk) => {
    answer += chunk.toString('latin1')
  })
  socket.on('error', tell)
  socket.on('close', tell)
  socket.write(`${text}\nQUIT\n`)
}

createInterface({ input: process.stdin }).on('line', (line) => ask(JSON.parse(line)))
