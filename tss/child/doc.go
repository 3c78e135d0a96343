// Package child manages the child processes in which tss-lib sessions run (spec: signing §8.1). It
// starts them, keeps a few idle ones ready, exchanges frames with them over pipes, and kills and
// reaps them. It guarantees that:
//
//   - A child has an empty environment, and cannot open files or sockets.
//   - A child leaves no core dump, and stays below a memory limit.
//   - A child does not outlive its parent or its session.
//   - The parent reads everything that a child wrote before it exited.
//
// The caller defines the contents of the frames.
package child
