package config

import (
	"fmt"
	"io"
	"log/slog"
)

// level returns the minimum level that is logged.
func (c Config) level() slog.Level {
	var l slog.Level
	if c.LogLevel == "" || l.UnmarshalText([]byte(c.LogLevel)) != nil { // Validate has rejected an invalid level
		return slog.LevelInfo
	}
	return l
}

func (c Config) validateLog() error {
	switch c.LogLevel {
	case "", "debug", "info", "warn", "error":
	default:
		return fmt.Errorf("log_level %q must be debug, info, warn or error", c.LogLevel)
	}
	switch c.LogFormat {
	case "", "text", "json":
	default:
		return fmt.Errorf("log_format %q must be text or json", c.LogFormat)
	}
	return nil
}

// NewLog returns a logger with the configured level and format, and sets c.Level so that a reload can change the
// level. With debug, it logs everything and reloads do not affect it.
func (c *Config) NewLog(w io.Writer, debug bool) *slog.Logger {
	level := new(slog.LevelVar)
	level.Set(c.level())
	if debug {
		level.Set(slog.LevelDebug)
	} else {
		c.Level = level
	}
	o := &slog.HandlerOptions{Level: level}
	if c.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(w, o))
	}
	return slog.New(slog.NewTextHandler(w, o))
}
