package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/telegram"
)

const telegramAPI = "https://api.telegram.org"

// telegramError is a rejection by the Bot API.
type telegramError struct {
	Code        int    `json:"error_code"`
	Description string `json:"description"`
	Parameters  struct {
		RetryAfterSeconds int `json:"retry_after"`
	} `json:"parameters"`
}

func (e *telegramError) Error() string { return "the message was rejected: " + e.Description }

// sendTelegram does not call the service's Send, which in version 0.13.2 reports success when
// the server is unreachable or does not answer in JSON. A warning would be lost silently.
func sendTelegram(ctx context.Context, u *url.URL, api string, m Message) error {
	var s telegram.Service
	if err := s.Initialize(u, nil); err != nil {
		return err
	}
	id, thread, _ := strings.Cut(s.Config.Chats[0], ":") // perRecipient left only one
	payload := telegram.SendMessagePayload{ID: id, Text: m.Title + "\n\n" + m.Text, DisablePreview: true, DisableNotification: !s.Config.Notification}
	if n, err := strconv.Atoi(thread); err == nil {
		payload.MessageThreadID = &n
	}
	_, err := callTelegram[json.RawMessage](ctx, u, api, "sendMessage", payload)
	return err
}

// callTelegram calls a method of the Bot API with the token in u. Its error can contain the token.
func callTelegram[T any](ctx context.Context, u *url.URL, api, method string, parameters any) (result T, err error) {
	defer bounded.Contain(&err)
	body, err := json.Marshal(parameters)
	if err != nil {
		return result, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, api+"/bot"+u.User.String()+"/"+method, bytes.NewReader(body))
	if err != nil {
		return result, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := httpClient.Do(request)
	if err != nil {
		return result, err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil {
		return result, err
	}
	var answer struct {
		telegramError
		OK     bool `json:"ok"`
		Result T    `json:"result"`
	}
	if bounded.JSON(body, &answer) != nil {
		return result, fmt.Errorf("the response (status %d) is not one of the Bot API", response.StatusCode)
	}
	if !answer.OK || response.StatusCode >= http.StatusBadRequest {
		return result, &answer.telegramError
	}
	return answer.Result, nil
}
