package ledger

// Resume returns a copy of a snapshot that can execute the next log entry. A snapshot is the state that
// a root covers. It contains neither that root nor the head of its height, because both depend on it.
func (s *State) Resume(root, head Hash) *State {
	v := s.View()
	v.RootHeight, v.Root, v.Head = v.Height, root, head
	if o := v.Opening; o != nil && o.Height == v.Height {
		o.Head, o.Root = head, root
	}
	return v
}
