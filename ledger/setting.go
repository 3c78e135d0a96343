package ledger

// Settings lists what Set proposals may change, with the values in force.
func (s *State) Settings() []Setting {
	var out []Setting
	p := s.Params
	for _, v := range p.Settings() {
		out = append(out, Setting{"", v.Name, v.Text()})
	}
	for id, pool := range s.Pools.All() {
		for _, v := range pool.Param.Settings() {
			out = append(out, Setting{id, v.Name, v.Text()})
		}
	}
	return out
}
